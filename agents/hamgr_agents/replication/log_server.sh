# Serves the binary logs of a crashed primary while its own server is still recovering. donor.sh runs it for one request,
# with its variables and with HAMGR_KEY (the replicas' password). The log server has no data, and changes no file of the
# data directory. It ends with the request's connection.
#
# The answer is one line: `serving PORT SALT TABLES GTID_BINLOG_STATE`, or `doubt REASON`.
set -u
LARGEST_LOG=134217728 # the last log is copied to the container's own file system
SERVER_ID=2147483647 # no instance's, and no mark
account=hamgr_replica_tail
port=$((HAMGR_LISTEN + 1))
pid_file=$HAMGR_RUN/log-server.pid
server=
home=$(mktemp -d)

clean_up() {
    trap '' TERM INT HUP PIPE
    if [ -n "$server" ]; then
        [ "$(cat "$pid_file" 2>/dev/null)" != "$server" ] || rm -f "$pid_file"
        kill -KILL "$server" 2>/dev/null
    fi
    wait
    rm -rf "$home"
}
trap clean_up EXIT
trap 'exit 1' TERM INT HUP PIPE

doubt() {
    echo "hamgr: the binary log is not served: $1" >&2
    echo "doubt $1"
    exit 0
}

ask() { mariadb --no-defaults --socket="$home/socket" --user="$account" --skip-ssl --batch --skip-column-names --execute="$1"; }

count_tables() { # by their files, as tail.py counts them on the replica
    find . -mindepth 1 -maxdepth 1 -type d ! -name mysql ! -name sys ! -name performance_schema ! -name hamgr \
        ! -name 'hamgr-*' ! -name lost+found -exec sh -c 'find "$@" -maxdepth 1 -name "*.frm" ! -name "#sql*"' sh {} + | wc -l
}

cd "$HAMGR_DATA" || doubt "the data directory cannot be read"
logs=$(sed 's,.*/,,' "$HAMGR_LOG.index") || doubt "the index of the binary log cannot be read"
last=$(printf '%s\n' "$logs" | tail -n 1)
size=$(wc -c <"$last") || doubt "$last cannot be read"
[ "$size" -le $LARGEST_LOG ] || doubt "$last is too large to copy"
# A server's recovery begins a new log, whose position would hide any damage of the one before.
mariadb-binlog --no-defaults --stop-position=65536 "$last" 2>/dev/null | grep -aq '^#[0-9].*GTID [0-9]' ||
    doubt "$last has no readable transaction"

options="--no-defaults --datadir=$home/data --tmpdir=$home --innodb=OFF --default-storage-engine=Aria"
options="$options --aria-pagecache-buffer-size=1M --key-buffer-size=1M --aria-sync-log-dir=NEVER --skip-sync-frm"
if [ "$(id -u)" = 0 ]; then
    options="$options --user=mysql"
    chown mysql: "$home"
fi
# shellcheck disable=SC2086
mariadb-install-db $options --skip-test-db --skip-name-resolve >"$home/install-log" 2>&1 &
installer=$!
cp "$last" "$home/last" || doubt "$last cannot be copied" # the log server's recovery writes to it
tables=$(count_tables)
wait "$installer" || doubt "mariadb-install-db has failed: $(grep -m 1 -i error "$home/install-log")"
printf '%s\n' "$logs" | sed 's,^,./,' >"$home/data/$HAMGR_LOG.index"
printf '%s\n' "$logs" | while read -r log; do printf '%s\0' "$HAMGR_DATA/$log"; done | xargs -0 ln -s -t "$home/data"
mv "$home/last" "$home/data/$last" || doubt "$last cannot be copied"

salt=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
MYSQL_PWD=$(printf %s "$salt$HAMGR_KEY" | sha256sum | cut -c1-32)
export MYSQL_PWD
printf "SET sql_log_bin = 0;\nGRANT REPLICATION SLAVE ON *.* TO %s@'%%' IDENTIFIED BY '%s';\n" "$account" "$MYSQL_PWD" >"$home/init.sql"
[ "$(id -u)" != 0 ] || chown mysql: "$home/init.sql" "$home/data/$last" "$home/data/$HAMGR_LOG.index"
if [ -n "${HAMGR_TLS:-}" ]; then
    options="$options --ssl-ca=$HAMGR_TLS/ca.crt --ssl-cert=$HAMGR_TLS/tls.crt --ssl-key=$HAMGR_TLS/tls.key"
fi
[ ! -e "$pid_file" ] || kill -KILL "$(cat "$pid_file")" 2>/dev/null # that of a leader whose host has died
: >"$home/log"
# shellcheck disable=SC2086
mariadbd $options --socket="$home/socket" --pid-file="$home/pid" --bind-address="$HAMGR_HOST" --port="$port" \
    --skip-name-resolve --init-file="$home/init.sql" --read-only --log-bin="$HAMGR_LOG" --server-id="$SERVER_ID" \
    --master-verify-checksum=1 --max-allowed-packet=1G </dev/null >/dev/null 2>>"$home/log" &
server=$!
echo "$server" >"$pid_file"
until grep -q 'ready for connections\|\[ERROR\]' "$home/log" || ! kill -0 "$server" 2>/dev/null; do sleep 0.02; done
state=$(ask 'SELECT @@gtid_binlog_state' 2>/dev/null) || state=
# To the recovery, damage in the middle of a log looks like its end. Only this message tells.
! error=$(grep -m 1 -o '\[ERROR\].*' "$home/log") || doubt "the log server reports $error"
[ -n "$state" ] || doubt "the log server does not report its position"
echo "serving $port $salt $tables $state"
read -r _
