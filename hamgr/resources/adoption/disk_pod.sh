# Works on a stopped disk of a replicated set. Arguments: those of the server. Variables: HAMGR_DATA (the data
# directory), HAMGR_TASK (inspect: only read; recover: make it fit for a plain server), HAMGR_ACCEPT_LOSS (not empty: go
# on if the relay log cannot be applied). It succeeds with exit code 3 and a last line "hamgr-report KEY=VALUE ...",
# because Kubernetes copies the end of the log into the pod's status only after a failure.
set -eu
data=$HAMGR_DATA
run=$(mktemp -d)
server=
IS_APPLYING="EXISTS (SELECT 1 FROM information_schema.processlist WHERE command = 'Slave_SQL')"
trap '[ -z "$server" ] || { kill "$server" 2>/dev/null && wait "$server"; } || :; rm -rf "$run"' EXIT
trap 'exit 143' TERM INT

report() {
    echo "hamgr-report $*"
    exit 3
}

fail() {
    [ ! -e "$run/log" ] || grep -a ERROR "$run/log" | tail -n 3 | cut -c1-400
    echo "$*"
    exit 1
}

list_logs() { # list_logs INDEX
    [ ! -e "$1" ] || sed "s|.*/||; s|^|$data/|" "$1"
}

read_gtids() { # of the complete transactions in these logs. With WITH_LIST=1, also of those before the first log.
    mariadb-binlog --no-defaults --skip-gtid-strict-mode --base64-output=decode-rows "$@" 2>/dev/null |
        LC_ALL=C awk -v with_list="${WITH_LIST:-}" '
        function note(gtid, part) { split(gtid, part, "-"); if (part[3] + 0 > last[part[1] "-" part[2]] + 0) last[part[1] "-" part[2]] = part[3] }
        function settle() { if (pending != "" && is_whole) note(pending); pending = "" }
        with_list && /^#[0-9].*\tGtid list \[/ { sub(/.*\[/, ""); in_list = has_list = 1 }
        in_list { in_list = !/\]/; gsub(/[^0-9-]/, ""); if ($0 != "") note($0); next }
        /^#[0-9].*\tGTID [0-9]/ { settle(); sub(/.*\tGTID /, ""); pending = $1; is_whole = is_open = 0; next }
        /^(START TRANSACTION|BEGIN|XA START)/ { is_open = 1; is_whole = 0 }
        /^(COMMIT|XA PREPARE)/ || (/^#[0-9].*\tQuery/ && !is_open) { is_whole = 1 }
        END { settle(); for (who in last) if (last[who]) printf "%s-%s,", who, last[who]; exit with_list && !has_list }'
}

inspect() {
    follows=0 crashed=0 received=
    [ ! -e "$data/ibtmp1" ] && [ ! -e "$data/ddl_recovery.log" ] || crashed=1 # a clean shutdown removes both
    # A crash may have cut off the head of the last log.
    # shellcheck disable=SC2046
    written=$(WITH_LIST=1 read_gtids $(list_logs "$index" | tail -n 1)) ||
        written=$(WITH_LIST=1 read_gtids $(list_logs "$index" | tail -n 2)) ||
        fail "its binary log cannot be read, perhaps because it is encrypted"
    if [ -s "$data/master.info" ]; then
        follows=1
        for file in $(list_logs "$data/relay-bin.index"); do received=$received$(read_gtids "$file"); done
    fi
    report "member=1 follows=$follows crashed=$crashed gtids=$written$received"
}

# The server recovers by its binary log only while that is marked as in use, which a shutdown undoes too early.
mark_log_in_use() {
    last=$(list_logs "$index" | tail -n 1)
    [ "$(od -An -j21 -N1 -tu1 "$last" 2>/dev/null | tr -d ' ')" = 0 ] || return 0
    printf '\001' | dd of="$last" bs=1 seek=21 conv=notrunc 2>/dev/null
}

sql() { mariadb --no-defaults --socket="$run/s" --max-allowed-packet=1G --quick --batch --skip-column-names "$@"; }

start_server() {
    log=$(list_logs "$index" | tail -n 1)
    set -- "$@" --datadir="$data" --skip-networking --socket="$run/s" --pid-file="$run/pid" --skip-log-error \
        --event-scheduler=OFF --init-file="$run/init.sql" --max-allowed-packet=1G --server-id=2147483647 \
        --log-bin="$(basename "${log%.*}")" --log-bin-index="${index##*/}" --log-slave-updates=1 --binlog-format=ROW \
        --init-rpl-role=MASTER --rpl-semi-sync-master-enabled=0 --rpl-semi-sync-slave-enabled=0 --skip-slave-start \
        --relay-log=relay-bin --relay-log-recovery=0 --slave-parallel-threads=0 --slave-skip-errors=OFF \
        --slave-exec-mode=STRICT --gtid-strict-mode=0 --init-slave= --sync-binlog=1 --innodb-flush-log-at-trx-commit=1
    if [ "$(id -u)" = 0 ]; then
        find "$run" "$data" ! -user mysql -exec chown mysql: {} +
        set -- "$@" --user=mysql
    fi
    redo=$(wc -c 2>/dev/null <"$data/ib_logfile0") || redo=0 # an entry point may have set its size
    [ "$redo" -lt 4194304 ] || set -- "$@" --innodb-log-file-size="$redo"
    mariadbd "$@" >>"$run/log" 2>&1 &
    server=$!
}

open_server() { # for `sql`, which then needs no password
    : >"$run/init.sql"
    start_server "$@" --skip-grant-tables
    until sql -e 'DO 0' 2>/dev/null; do
        # With prepared transactions it never ends after this message.
        ! grep -aq 'InnoDB: Plugin initialization aborted' "$run/log" || kill -KILL "$server"
        kill -0 "$server" 2>/dev/null || fail "the server does not start"
        sleep 0.2
    done
}

# Prints FILE OFFSET of the first transaction that is not applied, and the GTID of the last complete one. The server's
# own record of its place lags behind. A crash may have cut off the end of a file, so a failed listing is no error.
find_backlog() {
    for file in $(list_logs "$data/relay-bin.index"); do
        sql -e "SHOW RELAYLOG EVENTS IN '${file##*/}'" 2>/dev/null | cut -c1-200
    done | LC_ALL=C awk -F'\t' -v applied="$(sql -e 'SELECT @@gtid_slave_pos')" -v logged="$(sql -e 'SELECT @@gtid_binlog_state')" '
        BEGIN {
            for (n = split(applied, list, ","); n; n--) { split(list[n], part, "-"); has[part[1]] = part[3] }
            for (n = split(logged, list, ","); n; n--) { split(list[n], part, "-"); has[part[1] "-" part[2]] = part[3] }
        }
        $3 == "Gtid" {
            is_statement = $6 ~ /^GTID/; gtid = $6; sub(/.*GTID /, "", gtid); sub(/ .*/, "", gtid); split(gtid, part, "-")
            if (first == "" && part[3] + 0 > has[part[1]] + 0 && part[3] + 0 > has[part[1] "-" part[2]] + 0) first = $1 " " $2
        }
        $3 == "Xid" || $3 == "XA_prepare" || ($3 ~ /^Query/ && (is_statement || $6 == "COMMIT" || $6 == "ROLLBACK")) {
            if (first != "") last = gtid
        }
        END { if (last != "") print first, last }'
}

list_replay() { # the statements that apply the backlog, one a line: list_replay FILE OFFSET GTID
    for filter in do_db ignore_db do_table ignore_table wild_do_table wild_ignore_table; do
        echo "SET GLOBAL replicate_$filter = '';"
    done
    cat <<END
SET sql_mode = '', max_statement_time = 0 /*M!101100 , GLOBAL replicate_rewrite_db = '' */;
CHANGE MASTER TO MASTER_USE_GTID = no, MASTER_DELAY = 0, RELAY_LOG_FILE = '$1', RELAY_LOG_POS = $2;
START SLAVE SQL_THREAD;
WHILE MASTER_GTID_WAIT('$3', 0.5) AND $IS_APPLYING DO DO 0; END WHILE;
STOP SLAVE;
SHUTDOWN;
END
}

stop_server() { # stop_server STATEMENTS
    sql -e "$1; SHUTDOWN"
    wait "$server" || fail "the server has not stopped cleanly"
    server=
}

recover() {
    mark_log_in_use
    open_server "$@"
    backlog=$(find_backlog)
    if [ -n "$backlog" ]; then # without its grant tables, a server cannot apply changes of accounts or events
        stop_server 'DO 0'
        # shellcheck disable=SC2086
        list_replay $backlog >"$run/init.sql"
        start_server "$@"
        wait "$server" || fail "the server has failed while it applied its relay log"
        open_server "$@"
        backlog=$(find_backlog)
    fi
    [ -z "$backlog" ] || [ -n "${HAMGR_ACCEPT_LOSS:-}" ] ||
        fail "its relay log cannot be applied. To go on without the rest of it, run use-disk with --accept-loss"
    events=$(sql -e "SELECT COUNT(*) FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'")
    stop_server 'RESET SLAVE ALL' # or a plain server would connect to the pair's primary
    sync -f "$data"
    report "member=1 applied=$([ -n "$backlog" ] && echo 0 || echo 1) events=$events"
}

[ -d "$data/mysql" ] || report "empty=1"
# shellcheck disable=SC2010
index=$(ls -t "$data"/*.index 2>/dev/null | grep -v 'relay-bin[^/]*$' | head -n 1)
[ -e "$data/hamgr-init.sql" ] && [ -s "$index" ] || report "member=0"
if [ "$HAMGR_TASK" = inspect ]; then inspect; else recover "$@"; fi
