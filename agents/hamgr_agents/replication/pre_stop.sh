# The server's preStop hook: disconnects a master's clients before it gets SIGTERM. The variables are those of donor.sh.
#
# One thread waits for the replica on behalf of a group of commits. A shutdown may end that wait before it has closed the
# other connections of the group, whose clients then get OK for rows that no replica has.
#
# KILL SOFT closes a connection and keeps the wait, so the server cannot shut down while no replica answers. If commits
# are stuck, all others are behind the one that waits: then KILL HARD is safe, with that one last.
MYSQL_PWD=$(cat "$HAMGR_PASSWORDS/admin" 2>/dev/null; printf .)
export MYSQL_PWD="${HAMGR_ADMIN_PASSWORD:-${MYSQL_PWD%.}}"
[ -z "${HAMGR_TRIM:-}" ] || MYSQL_PWD=$(printf %s "$MYSQL_PWD")
exec timeout 2 mariadb --no-defaults --host="$HAMGR_HOST" --port="$HAMGR_PORT" --user="$HAMGR_USER" --delimiter=// --execute="
SET SESSION sql_mode = ''//
BEGIN NOT ATOMIC
    DECLARE how CHAR(4);
    DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
    IF @@rpl_semi_sync_master_enabled AND NOT @@read_only THEN
        SET GLOBAL init_connect = 'SIGNAL SQLSTATE ''45000''';
        SELECT IF(COUNT(*), 'HARD', 'SOFT') INTO how FROM information_schema.processlist
            WHERE state LIKE 'Waiting for semi-sync ACK%' AND time_ms > 500;
        FOR client IN (
            SELECT id FROM information_schema.processlist
            WHERE id <> CONNECTION_ID() AND command NOT IN ('Binlog Dump', 'Daemon') AND user <> 'system user'
            ORDER BY state LIKE 'Waiting for semi-sync ACK%'
        ) DO
            EXECUTE IMMEDIATE CONCAT('KILL ', how, ' CONNECTION ', client.id);
        END FOR;
    END IF;
END//"
