-- The beginning of each transaction that changes the schema. It waits for other nodes that do so.
--
-- The role's defaults are replaced. Its timeouts would end a long upgrade, or the wait for another node's; and with a
-- stricter isolation level, the snapshot would predate that wait.
SET LOCAL statement_timeout = 0; -- PostgreSQL 12 has one timer for the whole message, which only a timeout of 0 stops
SET LOCAL statement_timeout = '10min';
SET LOCAL lock_timeout = 0;
SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) <> '0';
SELECT @POSTGRES_SCHEMA_LOCK@;
SET LOCAL lock_timeout = '10s'; -- short, because running nodes queue behind a request for a table's lock
