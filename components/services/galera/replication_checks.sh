# shellcheck shell=bash
# What Galera's members must hold alike, a line each: KIND, NAME and a digest, separated by tabs. Several lines may
# have the same kind and name. SCRATCH matches the schemas and accounts that verify itself creates and drops.

# The member first applies all that the cluster has committed, which includes DDL under way.
query() { mysql --connect-timeout=60 --init-command='SET SESSION wsrep_sync_wait = 15' -N -B "$@"; }

accounts() {
    local account="CONCAT(User, '@', Host)" own="User NOT RLIKE '$SCRATCH'" statements
    # The two values that are left out depend on the member's clock and version.
    query mysql <<SQL || return 1
SELECT 'account', $account, SHA1(JSON_NORMALIZE(JSON_REMOVE(Priv, '\$.password_last_changed', '\$.version_id')))
    FROM global_priv WHERE $own;
SELECT 'grants', $account, SHA1(CONCAT_WS(' ', Db, Select_priv, Insert_priv, Update_priv, Delete_priv, Create_priv,
    Drop_priv, Grant_priv, References_priv, Index_priv, Alter_priv, Create_tmp_table_priv, Lock_tables_priv,
    Create_view_priv, Show_view_priv, Create_routine_priv, Alter_routine_priv, Execute_priv, Event_priv, Trigger_priv))
    FROM db WHERE $own;
SELECT 'grants', $account, SHA1(CONCAT_WS(' ', Db, Table_name, Table_priv, Column_priv)) FROM tables_priv;
SELECT 'grants', $account, SHA1(CONCAT_WS(' ', Db, Table_name, Column_name, Column_priv)) FROM columns_priv;
SELECT 'grants', $account, SHA1(CONCAT_WS(' ', Db, Routine_name, Routine_type, Proc_priv)) FROM procs_priv;
SELECT 'grants', $account, SHA1(CONCAT_WS(' ', Role, Admin_option)) FROM roles_mapping;
SQL
    # Logins use the accounts in memory, which USER_PRIVILEGES and SHOW GRANTS read.
    statements=$(
        query --raw <<SQL
SELECT CONCAT('SELECT "loaded", ', QUOTE(CONCAT(name, '@', host)), '; SHOW GRANTS FOR ', QUOTE(name), '@', QUOTE(host), ';')
    FROM (SELECT DISTINCT REGEXP_REPLACE(GRANTEE, "^'|'@'[^']*'\$", '') AS name,
        REGEXP_REPLACE(GRANTEE, "^.*'@'|'\$", '') AS host FROM information_schema.USER_PRIVILEGES) AS accounts
    WHERE name NOT RLIKE '$SCRATCH';
SQL
    ) || return 1
    # An account may have been dropped since.
    query --force <<<"$statements" 2>/dev/null |
        awk -F '\t' -v OFS='\t' '$1 == "loaded" { name = $2; next } { print "loaded", name, $0 }'
}

schemas() {
    local others="'^(information_schema|performance_schema|mysql|sys|#mysql50#.*)\$|$SCRATCH'"
    local table="CONCAT(TABLE_SCHEMA, '.', TABLE_NAME)"
    query information_schema <<SQL
SELECT 'schema', SCHEMA_NAME, DEFAULT_COLLATION_NAME FROM SCHEMATA WHERE SCHEMA_NAME NOT RLIKE $others;
SELECT 'table', $table, CONCAT_WS(' ', TABLE_TYPE, ENGINE) FROM TABLES WHERE TABLE_SCHEMA NOT RLIKE $others;
SELECT 'table', $table, SUM(CRC32(CONCAT_WS(' ', ORDINAL_POSITION, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE,
    COLUMN_DEFAULT, COLLATION_NAME, EXTRA))) FROM COLUMNS WHERE TABLE_SCHEMA NOT RLIKE $others GROUP BY 2;
SELECT 'table', $table, SUM(CRC32(CONCAT_WS(' ', INDEX_NAME, NON_UNIQUE, SEQ_IN_INDEX, COLUMN_NAME)))
    FROM STATISTICS WHERE TABLE_SCHEMA NOT RLIKE $others GROUP BY 2;
SQL
}
