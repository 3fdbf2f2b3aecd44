-- Older processes go on: they neither save the logs of jobs nor move them.

-- What one run of a job has logged. `data` is its lines as JSON.
create table rota_logs (
    job text not null,
    claim integer not null,
    attempt integer not null,
    data text not null,
    primary key (job, claim)
);
