# The commit guard: keeps a primary that is cut off from answering OK. It runs in the sidecar, with donor.sh's variables.
#
# One session waits for the replica on behalf of a group of commits, and later groups queue behind it. A KILL ends that
# wait, and the whole group gets OK. KILL SOFT CONNECTION *pins* the wait instead: the session keeps waiting, and no
# later KILL or shutdown can change that (MariaDB's THD::awake_no_mutex). Its client loses the connection, so a wait is
# pinned only if no replica's host answers, or if another wait has just been cancelled. A slow replica causes neither.
set -u
trap '' TERM INT # the server may outlive the sidecar's SIGTERM
STALLED_POLLS=4
answers=$HAMGR_RUN/guard-answers
account=$(printf %s "$HAMGR_SET" | od -An -v -tx1 | tr -d ' \n' | tr a-f A-F) # in hex, so that no name needs quoting

reaches_replica() { # whether TCP delivers on a replica's connection; heartbeats are sent there four times a second
    echo "SELECT GROUP_CONCAT(LPAD(HEX(SUBSTRING_INDEX(host, ':', -1) + 0), 4, '0')) FROM information_schema.processlist
        WHERE command IN ('Binlog Dump', 'Busy') AND HEX(user) = '$account'//"
    read -r ports || exit
    # Fields: 2 and 3 are the ends, 4 the state, 7 the retransmissions, 9 the unanswered window probes. If the other end
    # is in this pod too, it is a service mesh's proxy, and its answers prove nothing.
    cat /proc/net/tcp /proc/net/tcp6 2>/dev/null |
        awk -v ports="$ports" -v server="$(printf :%04X "$HAMGR_PORT")" -v host="$HAMGR_HOST" '
            $4 != "01" { next }
            { here = substr($2, length($2) - 4); there = substr($3, length($3) - 4) }
            here == server && index(ports, substr(there, 2)) && $7 ~ /^0+$/ && $9 < 2 { delivers[there] = 1 }
            there == server && host !~ /^127[.]/ { proxied[here] = 1 }
            END { for (port in delivers) if (!(port in proxied)) exit 0; exit 1 }'
}

pin() { # never hamgr's own session: it holds the lock that hamgr needs to release the wait
    echo "BEGIN NOT ATOMIC
        DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
        SET @waiter = (SELECT MIN(id) FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'
            AND command <> 'Killed' AND user <> 'system user' AND NOT id <=> IS_USED_LOCK('hamgr'));
        IF @waiter THEN KILL SOFT CONNECTION @waiter; END IF;
        SELECT @waiter;
    END//"
    read -r waiter || exit
    [ "$waiter" = NULL ] || echo "hamgr: no replica acknowledges: closed session $waiter so that no KILL ends its wait" >&2
}

watch() { # writes statements to the client, and reads its answers
    # The connection beyond max_connections must stay free for hamgr and the DBA.
    echo "SET sql_mode = '', max_statement_time = 0, long_query_time = 3600//
        SELECT COUNT(*) <= @@max_connections AND GET_LOCK('hamgr-guard', 1) FROM information_schema.processlist
        WHERE user NOT IN ('system user', 'event_scheduler')//"
    read -r admitted && [ "$admitted" = 1 ] || exit
    : >"$HAMGR_RUN/guard-connected"
    pause=0 polls=0 last_confirmed='' last_cancelled=''
    show="SHOW STATUS LIKE 'Rpl_semi_sync_master" # information_schema.global_status hangs while commits wait
    while :; do
        echo "DO SLEEP($pause)// ${show}%_tx'// ${show}_wait_sessions'// ${show}_status'//"
        read -r _ cancelled && read -r _ confirmed && read -r _ waiting && read -r _ status || exit
        if [ "$status" = ON ]; then pause=0.1; else pause=0.3; fi
        if [ "$status" != ON ] || [ "$confirmed" != "$last_confirmed" ]; then
            polls=0 last_confirmed=$confirmed last_cancelled=$cancelled
        elif [ "$waiting" != 0 ]; then
            polls=$((polls + 1))
            if [ "$cancelled" != "$last_cancelled" ] || { [ $polls -ge $STALLED_POLLS ] && ! reaches_replica; }; then
                pin
            fi
        fi
    done
}

mkfifo "$answers"
until [ -e "$HAMGR_RUN/ending" ] || [ ! -p "$answers" ]; do
    MYSQL_PWD=$(cat "$HAMGR_PASSWORDS/admin" 2>/dev/null; printf .)
    export MYSQL_PWD="${HAMGR_ADMIN_PASSWORD:-${MYSQL_PWD%.}}"
    [ -z "${HAMGR_TRIM:-}" ] || MYSQL_PWD=$(printf %s "$MYSQL_PWD")
    # shellcheck disable=SC2094
    watch <"$answers" | mariadb --no-defaults --host="$HAMGR_HOST" --port="$HAMGR_PORT" --user="$HAMGR_USER" \
        --skip-ssl-verify-server-cert --connect-timeout=2 --skip-reconnect --batch --skip-column-names --unbuffered \
        --delimiter=// >"$answers" 2>"$HAMGR_RUN/guard-error"
    error=$(tail -n 1 "$HAMGR_RUN/guard-error")
    [ "$error" = "${last_error:-}" ] || echo "hamgr: the commit guard is not connected: $error" >&2
    last_error=$error
    if rm "$HAMGR_RUN/guard-connected" 2>/dev/null; then sleep 0.05; else sleep 0.5; fi
done
