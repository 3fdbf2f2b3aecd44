-- Older processes go on.

-- This migration revokes rights on Postgres. SQLite has no roles.
