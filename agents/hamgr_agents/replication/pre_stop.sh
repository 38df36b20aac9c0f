# The server's preStop hook. Its arguments are the template's own hook, which runs first. The variables are donor.sh's.
#
# A primary disconnects its clients before it gets SIGTERM. Otherwise the shutdown could end a wait for the replica
# while other sessions of that commit group are still connected, and they would get OK for rows that no replica has.
# KILL SOFT keeps the wait, which would block the shutdown, so waits are released once no client is left to answer.
#
# A replica keeps acknowledging for up to 1.5 s, while hamgr notices the pod's deletion and lets the primary go on alone.
"$@"
template_status=$?
MYSQL_PWD=$(cat "$HAMGR_PASSWORDS/admin" 2>/dev/null; printf .)
export MYSQL_PWD="${HAMGR_ADMIN_PASSWORD:-${MYSQL_PWD%.}}"
[ -z "${HAMGR_TRIM:-}" ] || MYSQL_PWD=$(printf %s "$MYSQL_PWD")
# Waits out a stalled server, yet leaves the kubelet its 2 s within the 10 s of grace that hamgr gives a hung one.
timeout 8 mariadb --no-defaults --host="$HAMGR_HOST" --port="$HAMGR_PORT" --user="$HAMGR_USER" \
    --skip-ssl-verify-server-cert --delimiter=// --execute="
SET SESSION sql_mode = '', SESSION max_statement_time = 0//
BEGIN NOT ATOMIC
    DECLARE round INT DEFAULT 0;
    DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
    IF @@rpl_semi_sync_master_enabled AND CAST(@@read_only AS CHAR) IN ('0', 'OFF') THEN
        SET GLOBAL init_connect = 'SIGNAL SQLSTATE ''45000''';
        REPEAT
            FOR client IN (
                SELECT id FROM information_schema.processlist
                WHERE id <> CONNECTION_ID() AND command NOT IN ('Binlog Dump', 'Daemon') AND user <> 'system user'
            ) DO
                EXECUTE IMMEDIATE CONCAT('KILL SOFT CONNECTION ', client.id);
            END FOR;
            IF round >= 10 THEN
                SET GLOBAL rpl_semi_sync_master_enabled = 0, GLOBAL rpl_semi_sync_master_enabled = 1;
            END IF;
            SET round = round + 1 + SLEEP(0.03);
        UNTIL round > 30 OR NOT EXISTS (
            SELECT 1 FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%' OR state = 'Commit'
        ) END REPEAT;
    ELSE
        WHILE round < 15 AND EXISTS (
            SELECT 1 FROM information_schema.processlist
            WHERE command = 'Slave_IO' AND state REGEXP 'to send event|Queueing'
        ) DO
            SET round = round + 1 + SLEEP(0.1);
        END WHILE;
    END IF;
END//" && exit "$template_status"
