-- Buffered changes to the job counters, and the pending notification.

local count_deltas = {} -- by queue, task and state
local should_notify = false

local function count_many(queue, task, state, by)
  local states = members_of(members_of(count_deltas, queue), task)
  states[state] = (states[state] or 0) + by
end

local function count(job, by) count_many(job[QUEUE], job[TASK], job[STATE], by) end

-- Wake idle workers when the script ends.
local function notify() should_notify = true end
