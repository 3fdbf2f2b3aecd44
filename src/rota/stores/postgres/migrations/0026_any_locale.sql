-- Older processes go on.

-- The same function as before, but it compares the table's name without `lower`, which in Turkish turns I into a dotless i.
-- The function runs as its owner, so it must find no function or operator in a schema in which others may create one.
-- It names the tables by its trigger's schema, so that the schema can be renamed, and therefore refuses the trigger of any table
-- but the history in its own schema. Rota does not qualify names in upper case.
create or replace function rota_count_finished() returns trigger language plpgsql security definer
set search_path = pg_catalog, pg_temp as $count$ declare
    counts constant text := quote_ident(tg_table_schema) || '.ROTA_FINISHED_COUNTS';
    history constant text := quote_ident(tg_table_schema) || '.ROTA_HISTORY';
    emptied boolean;
    begin
    if tg_table_name <> 'rota_' || 'history' or not exists (
        select from pg_trigger as t
        where t.tgrelid = tg_relid and t.tgname = tg_name
          and (select pronamespace from pg_proc where oid = t.tgfoid) = (select relnamespace from pg_class where oid = tg_relid)
    ) then
        raise exception 'this function counts only the finished jobs in its own schema: drop the trigger';
    end if;
    if tg_op = 'TRUNCATE' then
        execute 'delete from ' || counts;
    end if;
    if tg_op in ('INSERT', 'UPDATE') then
        -- Every finished job takes this path, and only a static statement keeps its plan. The schema is searched for the table
        -- alone: these lines qualify every function and use no operator.
        perform set_config('search_path', 'pg_catalog, ' || quote_ident(tg_table_schema) || ', pg_temp', true);
        insert into ROTA_FINISHED_COUNTS
        select queue, task, state, pg_catalog.count(*), pg_catalog.min(due) from added group by queue, task, state;
        perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    end if;
    if tg_op in ('DELETE', 'UPDATE') then
        execute 'insert into ' || counts || ' select queue, task, state, -count(*), null from removed group by queue, task, state';
        -- Once the last job is gone the sums must be zero, even if this table was emptied first.
        execute 'select (select id from ' || history || ' order by id desc limit 1) is null' into emptied;
        if emptied then
            execute 'insert into ' || counts || ' select queue, task, state, -sum(jobs), null from ' || counts
                || ' where not exists (select from ' || history || ') group by queue, task, state having sum(jobs) <> 0';
        end if;
    end if;
    -- One statement in 500 also merges the rows, except at isolation levels at which that could abort the caller's transaction.
    if random() < 0.002 and current_setting('transaction_isolation') = 'read committed' then
        execute 'with merged as (delete from ' || counts || ' where ctid = any(array(select ctid from ' || counts
            || ' for update skip locked)) returning *) insert into ' || counts
            || ' select queue, task, state, sum(jobs), min(oldest) from merged group by queue, task, state having sum(jobs) <> 0';
    end if;
    return null;
end $count$;

-- The function's body is parsed in the caller's session and has backslashes. A day of `delay` has 24 hours in any time zone.
alter function rota_enqueue set standard_conforming_strings = on set timezone = 'UTC';
