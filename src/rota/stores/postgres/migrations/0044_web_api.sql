-- Older processes go on: the roles anon and authenticated lose their rights on Rota's tables.

-- `web_api.py` adds the statements, to this script and to every later one.
