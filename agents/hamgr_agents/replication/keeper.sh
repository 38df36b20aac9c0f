# Looks after the server from its own pod. Usage: keeper.sh print|keep.
# print: the line of the server's init file that creates hamgr's own account, outside the binary log.
# keep: repair that account, as after the restore of a dump, and keep the block on root's writes (write_block.py). A
# session keeps its privileges when its account is gone, so one stays open.
# Variables: those of donor.sh, HAMGR_INIT_FILE, and SQL in HAMGR_BLOCK, HAMGR_REPAIR and HAMGR_IS_STORED. The last two
# are empty if hamgr has no account of its own.
set -u
file=$HAMGR_PASSWORDS/admin

read_hash() { # as MariaDB's PASSWORD() computes it
    [ -s "$file" ] || { echo "hamgr: the key password of account_secret is empty" >&2 && exit 1; }
    for byte in $(sha1sum <"$file" | cut -c1-40 | sed 's/../& /g'); do
        # shellcheck disable=SC2059
        printf "\\$(printf %03o "0x$byte")"
    done | sha1sum | cut -c1-40 | tr a-f A-F
}

print_repair() { # print_repair CONDITION. No error may end the session, or the init file.
    echo "BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN END; SET @hash = '*$hash'; IF $1 THEN $HAMGR_REPAIR END IF; END"
}

follow_secret() {
    [ -n "${HAMGR_REPAIR:-}" ] || return 0
    now=
    IFS= read -r now <"$file"
    [ -z "$now" ] || [ "$now" = "$known" ] || {
        hash=$(read_hash) known=$now
        init=$HAMGR_DATA/$HAMGR_INIT_FILE # a restart of the server's container runs it again
        grep -q "$hash" "$init" || sed -Ei "s/'[*][0-9A-F]{40}'/'*$hash'/" "$init"
    }
}

keep_account() { # part of `watch`
    follow_secret
    # These read the server's memory. A row that is added to the table while a dump loads would abort that load.
    echo "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END;
        SHOW CREATE USER $HAMGR_USER; SHOW GRANTS FOR $HAMGR_USER; SELECT 'end'; END//"
    found=
    while read -r line || exit; [ "$line" != end ]; do found="$found$line|"; done
    case $found in
    *"'*$hash' PASSWORD EXPIRE NEVER|GRANT ALL PRIVILEGES ON *.* "*" WITH GRANT OPTION|"*) ;;
    *) echo "$(print_repair TRUE)//" ;;
    esac
}

watch() { # writes statements to the client, and reads its answers
    # The connection beyond max_connections must stay free for hamgr and the DBA.
    echo "SET sql_mode = '', sql_log_bin = 0, max_statement_time = 0, long_query_time = 3600, lock_wait_timeout = 1//
        SET SESSION TRANSACTION READ WRITE//
        SELECT COUNT(*) <= @@max_connections AND GET_LOCK('hamgr-keeper', 1) FROM information_schema.processlist
        WHERE user NOT IN ('system user', 'event_scheduler')//"
    read -r admitted && [ "$admitted" = 1 ] || exit
    until [ -e "$HAMGR_RUN/ending" ]; do
        echo "BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR SQLEXCEPTION DO RELEASE_LOCK('hamgr-block'); $HAMGR_BLOCK END//
            SELECT SLEEP(0.5)//"
        read -r _ || exit
        [ -z "${HAMGR_REPAIR:-}" ] || keep_account
    done
}

[ -z "${HAMGR_REPAIR:-}" ] || hash=$(read_hash) || exit
if [ "$1" = print ]; then # not while an image fills a new data directory
    echo "$(print_repair "NOT @@skip_networking AND NOT $HAMGR_IS_STORED");"
    exit
fi
answers=$HAMGR_RUN/keeper-answers known=
mkfifo "$answers"
until [ -e "$HAMGR_RUN/ending" ] || [ ! -p "$answers" ]; do
    follow_secret
    MYSQL_PWD=$(cat "$file" 2>/dev/null; printf .)
    export MYSQL_PWD="${HAMGR_ADMIN_PASSWORD:-${MYSQL_PWD%.}}"
    [ -z "${HAMGR_TRIM:-}" ] || MYSQL_PWD=$(printf %s "$MYSQL_PWD")
    # shellcheck disable=SC2094
    watch <"$answers" | mariadb --no-defaults --host="$HAMGR_HOST" --port="$HAMGR_PORT" \
        --user="$HAMGR_USER" --skip-ssl-verify-server-cert --connect-timeout=2 --skip-reconnect --batch \
        --skip-column-names --unbuffered --delimiter=// >"$answers" 2>/dev/null
    sleep 0.5
done
