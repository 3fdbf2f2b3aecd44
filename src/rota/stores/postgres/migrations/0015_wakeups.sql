-- Older processes go on.

-- The channel on which an idle worker alone can be notified. It is null for a worker that listens only to the shared channel.
alter table rota_workers add column wake_channel text;
