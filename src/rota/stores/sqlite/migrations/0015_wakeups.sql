-- Older processes go on.

-- SQLite has no notifications, and needs nothing. This keeps the versions of both databases in step.
