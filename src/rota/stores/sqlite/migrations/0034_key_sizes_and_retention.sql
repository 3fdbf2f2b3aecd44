-- Older processes go on: the first key with a size of its own, or task with a retention, stops their workers.

-- The sizes of single keys of limits. `key` is a partition's; see `rota.rules.keys.spellings`.
create table rota_key_sizes (
    name text not null,
    key text not null,
    size text not null,
    primary key (name, key)
) without rowid;

-- How long a task's finished jobs are kept, as a JSON object by state. Null if it declares no retention.
alter table rota_tasks add column retention text;

-- The same for each of a worker's tasks that declares one, by name.
alter table rota_workers add column retentions text;

-- One row: how far pruning has come among jobs of different retentions, as a JSON object by rule.
create table rota_pruning (
    id integer primary key,
    positions text not null
);
