-- The columns that may be large: whole, as previews, and their sizes.

-- fragment: args
args

-- fragment: args_preview
substr(args, 1, :preview) as args

-- fragment: context
context

-- fragment: context_preview
substr(context, 1, :preview) as context

-- fragment: result
result

-- fragment: result_preview
substr(result, 1, :preview) as result

-- fragment: result_bytes
octet_length(result)

-- name: early_signal_bytes
-- The total size of the signals that a job has received but not yet waited for. The result is null if the job already has a
-- link named `:name`, which is a wait for that signal or the signal itself.
--
-- The names of signals end in `:signal`. Link 0 of such a name is the wait, and link 1 is the signal. `(select true ...) is
-- null` is like `not exists`.
select case when not exists (select 1 from rota_links where {is_named_link}) then (
    select coalesce(sum({result_bytes}), 0)
    from rota_links as l
    where job = :job_id and n = 1 and name like '%' || :signal
      and (select true from rota_links where job = l.job and name = l.name and n = 0) is null
) end
