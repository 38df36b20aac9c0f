# Runs before the server of an instance, on its volume: what may happen to the data once, and never at a restart of the
# container alone. Arguments: those of the server. Variables: HAMGR_DATA (the data directory), HAMGR_LOG (base name of
# the binary log), HAMGR_REPLACED (the failover by which this instance ceased to be the master, TERM@POSITION),
# HAMGR_SEED (why the data is to be replaced by a copy: a name, empty for new volumes alone), HAMGR_DONORS (who gives one,
# HOST:PORT ...), HAMGR_SET and HAMGR_KEY (their set's name and password),
# HAMGR_TLS (where ca.crt, tls.crt and tls.key are; empty: no TLS),
# HAMGR_HOST and HAMGR_LISTEN (where hamgr asks how far a copy is), HAMGR_INIT_FILE and HAMGR_AT_START (the name of the
# server's init file, and its text), HAMGR_EXPORT (the text of export.sh), HAMGR_VERSIONS and HAMGR_SUPPORTED
# (the releases that a set supports, as ranges and as a sentence), HAMGR_KEEPER (the text of keeper.sh, if it is needed).
set -eu
data=$HAMGR_DATA
saved=$data/hamgr-saved
incoming=$data/hamgr-incoming
run=$(mktemp -d)
child=
helpers=
# shellcheck disable=SC2086
trap '[ -z "$helpers" ] || kill $helpers 2>/dev/null || :' EXIT
trap '[ -z "$child" ] || kill "$child"; exit 143' TERM INT

say() { printf 'hamgr: %s\n' "$*" >&2; }

owned() { [ "$(id -u)" != 0 ] || find "$@" ! -user mysql -exec chown mysql: {} +; }

long() { # in the background, so that the end of the pod ends it
    "$@" &
    child=$!
    code=0
    wait "$child" || code=$?
    child=
    return "$code"
}

once() { # start the server for the statements of a file, the last of which ends it
    owned "$run" "$data"
    file=$1
    shift
    set -- "$@" --datadir="$data" --skip-networking --socket="$run/s" --pid-file="$run/pid" --init-file="$file" --skip-log-error
    [ "$(id -u)" != 0 ] || set -- "$@" --user=mysql
    redo=$(wc -c 2>/dev/null <"$data/ib_logfile0") || redo=0 # an entry point may have set its size: not to be resized here
    [ "$redo" -lt 4194304 ] || set -- "$@" --innodb-log-file-size="$redo"
    : >"$run/log"
    mariadbd "$@" 2>"$run/log" &
    child=$!
    # With prepared transactions it never ends after that, on a full disk say.
    (while sleep 0.5; do ! without_innodb || kill -KILL "$child" || exit; done) >/dev/null 2>&1 &
    watch=$!
    helpers="$helpers $watch"
    code=0
    wait "$child" || code=$?
    child=
    kill "$watch" 2>/dev/null || :
    [ "$code" = 0 ] || tail -n 5 "$run/log" >&2
    return "$code"
}

without_innodb() { grep -q 'InnoDB: Plugin initialization aborted' "$run/log"; }

last_log() { find "$data" -maxdepth 1 -name "$HAMGR_LOG.*[0-9]" 2>/dev/null | sort | tail -n 1; }

ends_at() { # whether the last transaction of each domain is that of the position (server 0: any): ends_at POSITION FILE...
    position=$1
    shift
    mariadb-binlog --no-defaults "$@" | grep -o '^#.*GTID [0-9-]*' | sed 's/.* //' >"$run/gtids"
    for last in $(printf %s "$position" | tr , ' '); do
        grep "^${last%%-*}-" "$run/gtids" | tail -n 1 | grep -qx "$(printf %s "$last" | sed 's/-0-/-[0-9]*-/')" || return 1
    done
}

save() { # what the binary log has after a position, as statements: save NAME POSITION
    mkdir -p "$saved"
    for count in 1 3 30; do
        files=$(find "$data" -maxdepth 1 -name "$HAMGR_LOG.*[0-9]" | sort | tail -n "$count")
        [ -n "$files" ] || return 0
        # shellcheck disable=SC2086
        if mariadb-binlog --no-defaults --verbose --skip-annotate-row-events ${2:+--start-position="$2"} $files >"$saved/$1.sql" 2>"$run/log" &&
            tail "$saved/$1.sql" | grep -q '^# End of log file'; then # or the disk is full
            sed -Ei '/^\/\*M?!100001 SET @@session[.](gtid_|server_id)/d' "$saved/$1.sql" # the primary would refuse old GTIDs
            say "what this server had beyond ${2:-an empty server} is kept in $saved/$1.sql"
            return 0
        fi
        # shellcheck disable=SC2086
        if [ -n "$2" ] && ends_at "$2" $files; then # for mariadb-binlog that is an error
            : >"$saved/$1.sql" # the evidence that nothing was lost
            say "this server has nothing beyond $2"
            return 0
        fi
    done
    rm -f "$saved/$1.sql"
    cp "$(last_log)" "$saved/$1.binlog" || { rm -f "$saved/$1.binlog" && exit 1; }
    say "the end of the binary log is kept in $saved/$1.binlog ($(tail -n 1 "$run/log"))"
}

keep_logs() { # the binary logs of data that are about to go: they may have what nobody else has; moved, so no space is needed
    kept=$saved/reseeded-$(date +%Y%m%d-%H%M%S)
    mkdir -p "$kept"
    find "$data" -maxdepth 1 -name "$HAMGR_LOG.*[0-9]" -exec mv -t "$kept" {} +
    say "the binary logs until now are kept in $kept for 30 days"
}

set_aside() { # move what is not the server's out of its way, for good: set_aside NAME
    aside=${aside:-$saved/files-$(date +%Y%m%d-%H%M%S)}
    mkdir -p "$aside"
    mv --backup=numbered -t "$aside" "$data/$1"
    say "what $1 had besides the server's files is kept in $aside"
}

delete_tables() { # delete_tables DIRECTORY. An export may end in .CSV too, but has no .CSM beside it.
    for table in "$1"/*.CSM; do
        [ ! -f "$table" ] || rm -f "${table%.CSM}.CSV"
    done
    find "$1" -maxdepth 1 ! -type d -regextype posix-extended \
        -regex '.*(/db[.]opt|[.](frm|ibd|isl|par|MYD|MYI|MAD|MAI|MRG|TRG|TRN|ARM|ARZ|CSM))' -delete
}

could_be_read_as_data() { # could_be_read_as_data DIRECTORY
    find "$1" -mindepth 1 -maxdepth 1 -regextype posix-extended \
        -regex '.*(/(db[.]opt|ibdata1|ib_logfile0|undo001|aria_log_control)|[.](frm|ibd))' -print -quit | grep -q .
}

# Deletes only what is known to be the server's. Other files stay in place, because my.cnf may name a key or a
# certificate among them. A database's directory must go, or the server would still list that database.
delete_old_data() {
    own='ib(data|_logfile|tmp)[0-9]+|ib_buffer_pool|undo[0-9]+|aria_log([.][0-9]+|_control)|tc[.]log|ddl_recovery(-backup)?[.]log'
    own="$own|(multi-master|master|relay-log)(-.*)?[.]info|relay-bin(-.*)?[.]([0-9]+|index)|[.]my-healthcheck[.]cnf"
    own="$own|(mysql|mariadb)_upgrade_info|backup-my[.]cnf|(xtrabackup|mariadb_backup)_([a-z]+_)*(info|checkpoints|innodb)"
    find "$data" -mindepth 1 -maxdepth 1 ! -type d -regextype posix-extended -regex ".*/($own)" -delete
    rm -rf "$data/$HAMGR_LOG.index" "$data/$HAMGR_LOG.state" "$data/$HAMGR_LOG".*[0-9].idx "$data/#rocksdb" \
        "$data/#binlog_cache_files"
    for directory in "$data"/*; do
        name=${directory##*/}
        case $name in hamgr-* | lost+found) continue ;; esac
        [ -d "$directory" ] && [ ! -L "$directory" ] && could_be_read_as_data "$directory" || continue
        # The server encodes all other characters, so `shop.bak` is somebody's copy of a database.
        case $name in *[!A-Za-z0-9_@]*) ;; *) [ ! -e "$directory/db.opt" ] || delete_tables "$directory" ;; esac
        rmdir "$directory" 2>/dev/null || set_aside "$name"
    done
}

move_into_place() { # move_into_place PATH: a file or directory of the copy
    name=${1##*/}
    if [ -e "$data/$name" ] || [ -L "$data/$name" ]; then
        rmdir "$data/$name" 2>/dev/null || set_aside "$name"
    fi
    mv "$1" "$data/$name"
}

note() { # note FILE TEXT: on the disk before anything else happens
    printf '%s\n' "$2" >"$data/$1.new"
    mv "$data/$1.new" "$data/$1"
    sync -f "$data"
}

noted() { [ "$(cat "$data/$1" 2>/dev/null)" = "$2" ]; }

# A server that shuts down closes its binary log before InnoDB has written the last commits. If it loses its disk just
# then, as in a fence, it never starts again: it recovers by the log only while that is marked as in use.
have_it_recover() {
    last=$(tail -n 1 "$data/$HAMGR_LOG.index" 2>/dev/null) || last=$(last_log) # my.cnf may name the index
    [ -n "$last" ] || return 0
    last=$data/${last##*/}
    # The flags of its first event, of which the checksum leaves this one out (LOG_EVENT_BINLOG_IN_USE_F).
    [ "$(od -An -j21 -N1 -tu1 "$last" 2>/dev/null | tr -d ' ')" = 0 ] || return 0
    printf '\001' | dd of="$last" bs=1 seek=21 conv=notrunc 2>/dev/null || :
}

# A master that was replaced may have written what nobody has received, and nobody was told of. One start as a replica
# takes that back. It is noted as used before it begins: a second one could take back what was acknowledged since.
rejoin() {
    if noted hamgr-rejoining "$HAMGR_REPLACED"; then # a failed try may have cut the log already
        say "an earlier try has saved what this server had beyond ${HAMGR_REPLACED#*@}"
    else
        save "replaced-${HAMGR_REPLACED%%@*}" "${HAMGR_REPLACED#*@}"
        sync -f "$data"
    fi
    note hamgr-replaced "$HAMGR_REPLACED"
    printf 'SHUTDOWN;\n' >"$run/end.sql"
    ! once "$run/end.sql" "$@" --init-rpl-role=SLAVE --rpl-semi-sync-slave-enabled=1 || return 0
    if without_innodb; then
        say "InnoDB does not start: is the disk full?"
    elif [ "$code" = 137 ]; then
        say "the server was killed: check the container's memory limit"
    else
        say "it refuses to start as a replica: it is started as it is"
        return 0
    fi
    mv "$data/hamgr-replaced" "$data/hamgr-rejoining" # no server serves before the next try
    exit 1
}

receive() { # receive HOST:PORT
    rm -rf "$incoming"
    mkdir "$incoming"
    cat >"$run/receive" <<'END'
read -r nonce
case $nonce in "${HAMGR_SET:-}"/*) ;; *) exit 1 ;; esac # the address may be another set's by now
printf '%s\n' "$(printf %s "$nonce$HAMGR_KEY$nonce" | sha256sum | cut -d' ' -f1)"
read -r state
printf '%s\n' "$state" >"$HAMGR_DATA/hamgr-incoming/hamgr-state"
read -r probe
[ -z "$probe" ] || (umask 077 && printf %s "$probe" | base64 -d >"$HAMGR_DATA/hamgr-incoming/.my-healthcheck.cnf")
exec mbstream -x -C "$HAMGR_DATA/hamgr-incoming"
END
    say "receiving a copy from $1"
    from="TCP:$1,connect-timeout=5"
    if [ -n "${HAMGR_TLS:-}" ]; then
        from="OPENSSL:$1,connect-timeout=5,verify=1,commonname=,nosni,cafile=$HAMGR_TLS/ca.crt"
        from="$from,cert=$HAMGR_TLS/tls.crt,key=$HAMGR_TLS/tls.key"
    fi
    long socat -T60 "$from" "EXEC:sh $run/receive" || return 1
    cat "$incoming"/*_binlog_info >/dev/null 2>&1 || return 1 # written last: without it the stream has broken off
    is_whole || {
        say "the copy from $1 is empty, or lacks what its donor had before ($(cat "$incoming/hamgr-state"))"
        return 1
    }
}

is_whole() { # whether the copy has data, and in each domain has come as far as its donor had when it was asked
    [ -d "$incoming/mysql" ] || return 1
    for each in $(tr , ' ' <"$incoming/hamgr-state"); do
        has "$each" || return 1
    done
}

has() { # whether the copy has come as far as a GTID of its donor
    last=$(cut -f3 "$incoming"/*_binlog_info | tr , '\n' | sed -n "s/^${1%%-*}-[0-9]*-//p")
    [ "${last:-0}" -ge "${1##*-}" ]
}

tell_progress() { # to whoever connects: the phase, and how many MiB there are
    [ -n "${HAMGR_LISTEN:-}" ] || return 0
    while sleep 2; do
        phase=receiving
        [ ! -e "$run/log" ] || phase=preparing
        echo "$phase $(du -sm "$incoming" | cut -f1)" >"$run/progress.new" && mv "$run/progress.new" "$run/progress"
    done >/dev/null 2>&1 &
    helpers=$!
    case $HAMGR_HOST in *:*) family=-6 ;; *) family=-4 ;; esac
    socat $family -U "TCP-LISTEN:$HAMGR_LISTEN,reuseaddr,fork,max-children=2" "OPEN:$run/progress" >/dev/null 2>&1 &
    helpers="$helpers $!"
}

last_in() { # the last GTID of a domain: last_in DOMAIN STATE
    printf '%s\n' "$2" | tr , '\n' | grep "^$1-" | sort -t- -k3,3n | tail -n 1
}

positions() { # the statements that give a copy its place in the replication
    gtid=$(cut -f3 "$incoming"/*_binlog_info | tr -d '\n')
    state=$(cat "$incoming/hamgr-state")
    after=$(cat "$incoming/hamgr-state-after" 2>/dev/null) || :
    # A backup reports gtid_current_pos, which follows a gtid_slave_pos that somebody has set. Where the donor's binary
    # log has not moved during the copy, that log tells the position.
    [ -z "$after" ] || gtid=$(for each in $(printf %s "$gtid" | tr , ' '); do
        logged=$(last_in "${each%%-*}" "$after")
        if [ "$logged" = "$(last_in "${each%%-*}" "$state")" ]; then echo "$logged"; else echo "$each"; fi
    done | grep . | paste -sd, -)
    for each in $(printf %s "$after,$gtid" | tr , ' '); do # the state was read before the copy was made: raise it
        ! has "$each" || state=$(printf %s "$state" | tr , '\n' | grep -v "^${each%-*}-" | tr '\n' ',')$each
    done
    printf "RESET MASTER;\nSET GLOBAL gtid_binlog_state = '%s';\nSET GLOBAL gtid_slave_pos = '%s';\nSHUTDOWN;\n" \
        "$state" "$gtid"
}

refuse_other_data() { # a disk is emptied for a copy
    found=$(find "$data" -mindepth 1 -name 'hamgr-*' -prune -o -name ibdata1 -print -quit 2>/dev/null) || :
    [ -n "$found" ] || return 0
    say "no copy is made: there are data in ${found%/*}, and no database mysql in $data. Is --datadir missing?"
    exit 1
}

seed() {
    if [ ! -e "$incoming/hamgr-complete" ]; then
        [ -d "$data/mysql" ] || [ -n "${HAMGR_SEED:-}" ] || refuse_other_data
        tell_progress
        # Little by little: all of it at once would hold up the commits of whoever has a disk on the same storage.
        while sleep 0.05; do sync -f "$data"; done >/dev/null 2>&1 &
        helpers="$helpers $!"
        for donor in $HAMGR_DONORS none; do
            [ "$donor" != none ] || {
                say "nobody gives a copy of the data (asked: ${HAMGR_DONORS:-nobody})"
                [ -d "$data/mysql" ] || exit 69 # EX_UNAVAILABLE, by which hamgr knows that the disk is empty
                exit 1
            }
            receive "$donor" && break
        done
        long mariadb-backup --prepare --target-dir="$incoming" 2>"$run/log" && grep -q 'completed OK!' "$run/log" || {
            tail -n 5 "$run/log" >&2
            exit 1
        }
        positions >"$incoming/hamgr-positions.sql"
        sync -f "$data"
        touch "$incoming/hamgr-complete"
        sync -f "$data"
    fi
    # From here on the copy is whole, and each step may be repeated.
    if [ ! -e "$incoming/hamgr-emptied" ]; then
        [ ! -d "$data/mysql" ] || keep_logs
        delete_old_data
        touch "$incoming/hamgr-emptied"
        sync -f "$data"
    fi
    for entry in "$incoming"/* "$incoming"/.[!.]*; do
        case ${entry##*/} in hamgr-* | mysql | lost+found | *_binlog_info) continue ;; esac
        [ ! -e "$entry" ] || move_into_place "$entry"
    done
    [ ! -d "$incoming/mysql" ] || move_into_place "$incoming/mysql"
    cp "$incoming/hamgr-positions.sql" "$run/positions.sql"
    once "$run/positions.sql" "$@"
    [ -z "${HAMGR_REPLACED:-}" ] || note hamgr-replaced "$HAMGR_REPLACED" # nothing is left of what that start would undo
    rm -f "$data/hamgr-crashed" "$data/hamgr-damaged"
    note hamgr-seeded "${HAMGR_SEED:-new}"
    rm "$incoming/hamgr-complete" # first: with it and without hamgr-emptied, the next run would empty the disk again
    sync -f "$data"
    rm -rf "$incoming"
    say "the copy is in place"
}

is_supported() { # is_supported VERSION
    number=$(echo "$1" | awk -F. '{ print $1 * 10000 + $2 * 100 + $3 }')
    for range in $HAMGR_VERSIONS; do
        [ "$number" -lt "${range%-*}" ] || [ "$number" -gt "${range#*-}" ] || return 0
    done
    return 1
}

last_version() { # of the server that wrote the last binary log, from that log's first event
    dd if="$(last_log)" bs=1 skip=25 count=12 2>/dev/null | LC_ALL=C tr -c '0-9.' '\n' | head -n 1
}

refuse_unsupported_server() { # before it opens the data, which another release may convert
    version=$({ mariadbd --no-defaults --version || mysqld --no-defaults --version; } | sed -n 's/.* Ver \([0-9.]*\).*/\1/p')
    ! is_supported "$version" || return 0
    # A set that already runs on such a release must still be able to fail over.
    if [ -e "$data/$HAMGR_INIT_FILE" ] || [ -n "${HAMGR_DONORS:-}" ]; then
        [ -n "$version" ] && is_supported "$(last_version)" || return 0
    fi
    say "server version ${version:-unknown} is not supported: $HAMGR_SUPPORTED. It has not opened the data"
    exit 78 # REFUSED in template_history.py
}

configured_init_file() { # the one in my.cnf, which hamgr's argument overrides. Arguments: the server's.
    for option; do
        shift
        case $option in --defaults-* | --no-defaults) set -- "$@" "$option" ;; esac
    done
    mariadbd "$@" --print-defaults 2>/dev/null | sed -En 's/(^|.* )--(loose.)?init.file=([^ ]*).*/\3/p'
}

[ -z "${HAMGR_VERSIONS:-}" ] || refuse_unsupported_server
mkdir -p "$data"
at_start=$HAMGR_AT_START
[ -z "${HAMGR_KEEPER:-}" ] || at_start=$(printf '%s\n' "$at_start" && sh -c "$HAMGR_KEEPER" hamgr-keeper print)
noted "$HAMGR_INIT_FILE" "$at_start" || note "$HAMGR_INIT_FILE" "$at_start"
noted hamgr-export.sh "${HAMGR_EXPORT:-}" || note hamgr-export.sh "${HAMGR_EXPORT:-}" || : # the disk may be full
ignored=$(configured_init_file "$@")
noted hamgr-ignored-init-file "$ignored" || note hamgr-ignored-init-file "$ignored" || :
# A clean shutdown removes both files. donor.sh finds the tables that the crash may have damaged.
if [ -e "$data/ibtmp1" ] || [ -e "$data/ddl_recovery.log" ]; then note hamgr-crashed '' || :; fi
have_it_recover
[ ! -d "$saved" ] || find "$saved" -mindepth 1 -maxdepth 1 -name 'reseeded-*' -mtime +30 -exec rm -rf {} +
if [ -e "$incoming/hamgr-complete" ] || { [ ! -d "$data/mysql" ] && [ -n "${HAMGR_DONORS:-}" ]; } ||
    { [ -n "${HAMGR_SEED:-}" ] && ! noted hamgr-seeded "$HAMGR_SEED"; }; then
    seed "$@"
elif [ -n "${HAMGR_REPLACED:-}" ] && [ -d "$data/mysql" ] && ! noted hamgr-replaced "$HAMGR_REPLACED"; then
    rejoin "$@"
fi
rm -rf "$run"
