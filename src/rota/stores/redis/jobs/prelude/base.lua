-- The prelude holds the code that scripts share; this file has their input, the job format and the key names. The loader splits
-- the prelude into blocks at empty lines and prepends to a script the blocks whose names it uses. A block may use only names
-- defined before it. A script's first line declares its flags, such as `-- flags: read-only` or `-- flags: none`.
-- A line that starts with `-- stage:` postpones the blocks that only the code after it uses. Lua allows a script 200 local
-- variables, so a file keeps its functions in a table, such as `Links`, unless nearly every script calls them.
--
-- KEYS[1] is the base of every key, including the hash tag. ARGV[1] is a MessagePack array: the time (nil for the server's
-- clock), then the script's own arguments. ARGV[2] is data that is already packed. ARGV[3] is present on a cluster, where
-- notifications use sharded channels. A script ends with `return done(…)`, which flushes the buffered writes.
--
-- Key names, hash fields and stored values are part of the layout and cannot be renamed without a migration.

local base = KEYS[1]
local input = cmsgpack.unpack(ARGV[1])
local pack = cmsgpack.pack
local call = redis.call
local now = input[1]
if not now then
  local time = call('TIME')
  now = time[1] * 1000000 + time[2]
end

local TRANSFER_LOCK = base .. ':seal'

-- The transfer lock makes a store read-only during `rota move`. While the lock exists, this block rejects the script, unless
-- the script has the flag `read-only` or `skips-transfer-lock`. The lock's field 'words' is the error message. The loader adds
-- this block and the next according to the flags, although no script uses their names.
local lock_error = call('HGET', TRANSFER_LOCK, 'words')
if lock_error then return redis.error_reply(lock_error) end

-- At its memory limit, the server rejects writes that use memory, unless the script has already written something. Deleting a
-- key that does not exist counts as such a first write. This block therefore lets workers renew leases and finish jobs at the
-- limit, and lets jobs be deleted. A script with the flag `allocates-memory` does not get this block, and is rejected.
local oom_bypass = call('DEL', base .. ':nothing')

-- The same empty write as a function. A script with the flag `allocates-memory` calls it when it must not be rejected.
local function bypass_memory_limit() call('DEL', base .. ':nothing') end

-- Bypass the memory limit only while the server stays within `ceiling` times that limit, by default 1.5. This is for data that
-- jobs can pile up, such as steps. If INFO is denied or lacks the figures, the limit applies.
local function stretch_memory_limit(ceiling)
  -- This write changes nothing, and fails on a full server. It spares any other server the cost of INFO.
  if not redis.pcall('SET', base .. ':nothing', '', 'XX') then return end
  local info = redis.pcall('INFO', 'memory')
  if type(info) ~= 'string' then return end
  local used, limit = tonumber(info:match('\nused_memory:(%d+)')), tonumber(info:match('\nmaxmemory:(%d+)'))
  local added = #ARGV[1] + #(ARGV[2] or '')
  if used and limit and used + added <= (ceiling or 1.5) * limit then bypass_memory_limit() end
end

-- A job is a MessagePack array stored under its id, ending at the last field that is set. `records.Fields` has the same order.
-- A script preserves any further fields that a later release has added. `true` in a text field means that the text is longer
-- than MAX_INLINE and stored out of line, under `texts_key`, so that state changes need not copy it.
--
-- PLAIN marks a waiting job with no unique key, partition or out-of-line text. Most fields after EXACT also rule it out, but
-- LOSSES and SPARED do not; `runs_plain` in `jobs.lua` has the test. A job with FAIR or BATCH is not plain while it waits, but
-- may become plain when it is claimed.
--
-- The usual transitions of a plain job are appended after the array, which is not decoded. `load` merges the appended values
-- into the job. The forms are:
-- - running: the array, CLAIM, WORKER, CLAIMED
-- - succeeded: the array, CLAIM, WORKER, CLAIMED, FINISHED, TOOK, RESULT
-- - running with permits: the array, CLAIM, WORKER, CLAIMED, three nils in place of FINISHED, TOOK and RESULT, then PERMITS and
--   a length. The length counts the bytes of everything from WORKER on, and is encoded with PERMITS_MARK.
--
-- Most fields are those of `JobRow`. These are the less obvious ones:
-- - CLAIM is the number of claims so far, and EXCUSED is how many of them used no attempt. CLAIM - EXCUSED is the attempts
--   used.
-- - KEY_WAITING means that the unique key is released at the first claim.
-- - UNKNOWN_RELEASES is how many times in a row a worker released the job because it did not know the task or its version.
-- - EXACT holds the digits of a DUE that is too large to be exact as a Lua number, a few centuries from now.
-- - LINKED means that the job may have *links*, such as those to its parents and steps; see `links.lua`.
-- - WAITS is the number of links that the job still waits for, and NOT_BEFORE is the job's own due time meanwhile.
-- - START_CLAIM is the claim under which a start was recorded.
-- - HALT means that the job's failure halts its sequence.
-- - LISTENING means that a signal or the end of a child can end the job's wait early. WOKEN means that such an event happened
--   while the job was running.
-- - FAIR is the fairness key, and BATCH is the group of items that the job's context names.
-- - LOSSES counts the attempts that were lost with their worker. SPARED is `Claimed.spared`.
-- - TASK_VERSION is the version that the job began with.
local TASK, QUEUE, CLAIM, EXCUSED, PLAIN, ARGS, PRIORITY, MAX_ATTEMPTS, CREATED, STATE, DUE = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11
local WORKER, CLAIMED, FINISHED, TOOK, KEY, KEY_WAITING, UNKNOWN_RELEASES, CONTEXT = 12, 13, 14, 15, 16, 17, 18, 19
local RESULT, REASON, PROGRESS, CANCELLING, PARTITION, PERMITS, EXACT = 20, 21, 22, 23, 24, 25, 26
local EXPIRES, REPLACED, MAX_DUE = 27, 28, 29
local WAITS, NOT_BEFORE, SEQUENCE, LINKED = 30, 31, 32, 33
local START_CLAIM, AT_MOST_ONCE = 34, 35
local HALT, LISTENING, WOKEN = 36, 37, 38
local FAIR, BATCH, LOSSES, TASK_VERSION, SPARED, CANCELLED_BY = 39, 40, 41, 42, 43, 44
local DEBOUNCE_KEY, SUPERSEDED_BY, OUTDATED = 45, 46, 47

-- The field among a job's out-of-line texts that has the causes of its attempts, as a JSON object by claim number.
local CAUSES = 'causes'

-- The length in bytes up to which a text is stored in the job's array.
local MAX_INLINE = 1000

-- The MessagePack header of a new plain job: an array whose last field is DUE.
local PLAIN_HEAD = string.char(0x90 + DUE)

-- The start of a job's reply [id, texts, job]: the headers of an array of three and of a string of 32 bytes.
local REPLY_HEAD = '\147\217\32'

local NIL = '\192' -- nil in MessagePack

local PERMITS_MARK = '\211\0\0\0\0\0\0' -- the start of a 64-bit integer; two more bytes complete it

local FINAL = {succeeded = true, failed = true, cancelled = true}

-- Return the MessagePack header of an array of `total` values. The header has one, three or five bytes.
local function array(total)
  if total < 16 then
    return string.char(0x90 + total)
  elseif total < 0x10000 then
    return string.char(0xdc, math.floor(total / 0x100), total % 0x100)
  end
  return string.char(0xdd, 0, math.floor(total / 0x10000) % 0x100, math.floor(total / 0x100) % 0x100, total % 0x100)
end

-- Pack values, any of which may be nil, as an array.
local function record(...)
  return array(select('#', ...)) .. pack(...)
end

-- Pack a table as an array of at least `known` values. Any further values, which a later release has added, are kept.
local function whole_record(values, known) return record(unpack(values, 1, math.max(known, table.maxn(values)))) end

-- Join packed values into an array.
local function list(packed)
  return array(#packed) .. table.concat(packed)
end

-- Return a table in which each of these values is a key, with the value `true`.
local function set_of(values)
  local set = {}
  for _, value in ipairs(values) do set[value] = true end
  return set
end

-- How many values are passed to `unpack` at once. They must fit on Lua's stack, and the number is even so that pairs stay
-- together.
local UNPACK_BATCH = 1000

-- Call a command with many members, in batches.
local function call_batched(command, key, members)
  for at = 1, #members, UNPACK_BATCH do
    call(command, key, unpack(members, at, math.min(at + UNPACK_BATCH - 1, #members)))
  end
end

-- Return a job id in its usual form, with dashes.
local function canonical_id(id) return table.concat({id:sub(1, 8), id:sub(9, 12), id:sub(13, 16), id:sub(17, 20), id:sub(21)}, '-') end

local function job_key(id) return base .. ':job:' .. id end

local function texts_key(id) return base .. ':texts:' .. id end

local function attempts_key(id) return base .. ':attempts:' .. id end

-- A hash of a job's logs by claim number, each [claim, attempt, data].
local function logs_key(id) return base .. ':logs:' .. id end

-- The set of jobs that have logs. `sweep_logs` finds the logs of jobs that are gone through this set.
local LOGGED = base .. ':logged'

-- A sorted set, by due time, of those waiting items of a batch's group that have used exactly `attempts` attempts.
local function items_key(group, attempts) return base .. ':items:' .. group .. ':' .. attempts end

-- A hash whose fields are the ids of the scheduled jobs with LISTENING. It lacks those that release 0.5.0 stored.
local LISTENERS = base .. ':listeners'

-- The groups of waiting jobs with a version above 1, each as its queue, task and version, joined by NUL.
local VERSION_GROUPS = base .. ':version_groups'

-- The jobs of such a group, by due time.
local function version_group_key(group) return base .. ':version_group:' .. group end

local function running_key(worker) return base .. ':running:' .. worker end

local function finished_key(state) return base .. ':finished:' .. state end

-- A sorted set of all jobs that have a unique key. Each member is the key, NUL and the job id, in lexicographic order.
local KEY_INDEX = base .. ':keyed'

local function key_member(key, id) return key .. '\0' .. id end

-- The key under which KEY_INDEX lists a job; see `JobRow.given_key`.
local function given_key(job) return job[KEY] or job[DEBOUNCE_KEY] end

-- The ids of all jobs, in lexicographic order.
local ALL = base .. ':all'

-- A hash of the number of jobs. Each field is a queue, a task and a state, joined by NUL.
local COUNTS = base .. ':counts'

-- A hash of the job that holds each unique key. Each field is a task, NUL and the key.
local UNIQUE_KEYS = base .. ':keys'

-- The state of repairs. It records when damage was detected, which process is repairing and when that process was last seen,
-- when the repair began, the repair's position and when it was reached, and the time and result of the last repair.
local DAMAGE = base .. ':damage'

local function mark_damaged() call('HSET', DAMAGE, 'since', now) end

-- The scheduled jobs, by due time.
local SCHEDULED = base .. ':scheduled'

-- The waiting jobs that have an expiry time, by that time.
local EXPIRING = base .. ':expiring'

local IDLE_WORKERS = base .. ':sleepers'

local WAKEUP_CHANNEL = base .. ':ring'

local PUBLISH = ARGV[3] and 'SPUBLISH' or 'PUBLISH'

-- The workers, by the time at which their leases expire.
local LEASES = base .. ':leases'

-- WORKERS is a hash of the registered workers. IMPORTED_WORKERS is a set of workers that are not registered in this store, but
-- own running jobs that were imported from another store.
local WORKERS, IMPORTED_WORKERS = base .. ':workers', base .. ':strangers'

-- The layout version that each worker supports. Layout 1 workers have no entry.
local WORKER_VERSIONS = base .. ':worker_versions'

-- Idle workers that offer to run the next inserted job, with the queues that they serve.
local OFFERS = base .. ':offers'

-- The store's layout version, its pauses and the declarations of its tasks. `gates.lua` has more about VERSION and TASKS.
local VERSION, PAUSES, TASKS = base .. ':version', base .. ':pauses', base .. ':tasks'

-- The keys of limits, which `partitions.lua` describes.
local function partition_key(partition) return base .. ':room:' .. partition end

local function rechecks_key(name) return base .. ':looks:' .. name end

local function available_key(name) return base .. ':opens:' .. name end

local PARTITIONS, HOLDING_LIMITS, PARTITION_EXPIRY, LIMITS =
  base .. ':rooms', base .. ':holding', base .. ':remembered', base .. ':limits'
