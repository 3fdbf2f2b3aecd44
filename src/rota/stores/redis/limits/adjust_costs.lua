-- flags: none
-- Apply `rota.rules.limits.admission.adjust` to rate partitions: [now, changes, sizes, overrides, paid_at].
--
-- A change is [name, key, units]. Positive units ask for more, and negative units are a refund. `paid_at` is when the job paid
-- its cost. `sizes` and `overrides` are as in `candidates.lua`.
--
-- If the stored overrides differ from `overrides`, the script changes nothing and returns the stored ones. Otherwise it returns
-- nil and the units granted for each change.

local changes, sizes, overrides, paid_at = unpack(input, 2, 5)

local present = Limits.changed_overrides(overrides)
if present then return done(record(present, {})) end

local granted = {}
for number, change in ipairs(changes) do
  local name, key, units = unpack(change, 1, 3)
  local partition = Partitions.name({name, key})
  local is_refund = units < 0
  local status = Partitions.read(partition)
  local size = Limits.size_of(status, sizes)
  local last = Limits.last_start(size, status, now) or now
  local at = is_refund and last or math.max(now, last)
  local used = Limits.units_in_use(size, status, at)
  granted[number] = 0
  if is_refund then
    -- The units that were replenished since the payment are not refunded again.
    local refund = math.max(0, -units - Limits.replenished(size, last - paid_at))
    used = math.max(0, used - refund)
    Partitions.request_recheck(partition)
  elseif (status.closed or now) <= now then
    -- There is no cooldown, so extra units are granted as far as they are free now. `at` may be a reserved start in the future,
    -- and the units that are replenished until then are not free yet.
    local free_units = math.floor(size[BURST] - used - Limits.replenished(size, at - now))
    granted[number] = math.max(0, math.min(units, free_units))
  end
  if is_refund or granted[number] > 0 then
    status.size, status.started, status.used = size, at, used + granted[number]
    if not is_refund then status.unit_span = Limits.unit_span(size) end
    Limits.record_start(partition, status)
    -- `Limits.record_start` has cleared `wanted`, but the held job still waits for those units.
    Partitions.set_or_delete(partition, 'wanted', status.wanted)
  end
end
return done(record(nil, granted))
