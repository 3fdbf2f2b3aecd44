-- Older processes go on.

-- Finds the finished jobs of a debounce key.
create index concurrently rota_history_debounce_key on rota_history (debounce_key, id) where debounce_key is not null;
