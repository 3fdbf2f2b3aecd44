-- Older processes go on: they neither run stored schedules nor move them.

-- The schedules that are saved at run time. They have a table of their own, because older workers read and prune all rows of
-- the other. `data` is the whole schedule as JSON.
create table rota_stored_schedules (
    task text not null,
    name text not null,
    next_at bigint not null,
    revision text not null,
    data text not null,
    primary key (task, name)
);

create index rota_stored_schedules_due on rota_stored_schedules (next_at);

-- The times and jobs of a declared schedule's last runs.
alter table rota_schedules add column runs text not null default '';
