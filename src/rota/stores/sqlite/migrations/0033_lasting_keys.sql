-- Older processes go on: they neither take, prune nor move lasting keys. A stored schedule with one stops their workers.

-- The unique keys that outlast their jobs. `expires_at` is null for a key that lasts forever.
-- The key of an HTTP request has an empty `task`, the `digest` of the body, and a JSON array of the ids of its `jobs`.
create table rota_keys (
    task text not null,
    key text not null,
    job text not null,
    created_at integer not null,
    expires_at integer,
    digest text,
    jobs text,
    primary key (task, key)
) without rowid;

create index rota_keys_expiry on rota_keys (expires_at) where expires_at is not null;
