outcome="Nothing was changed."
trap '(($? == 0)) || echo "The load has failed. $outcome" >&2' EXIT
trap 'exit 143' TERM
fail() { printf '%s\n' "$*" >&2; exit 1; }
quote() { printf "CONVERT(x'%s' USING utf8mb4)" "$(printf %s "$1" | od -An -v -tx1 | tr -d ' \n')"; }

# Read the whole file first. This prints each database that it creates, and then its last line.
[[ -f $DUMP ]] || fail "There is no dump $DUMP. The last ones are:" $(ls -- *.sql.gz 2>/dev/null | tail)
mapfile -d '' found < <(zcat -- "$DUMP" | sed -nE '
    /^DELIMITER ;;$/,/^DELIMITER ;$/d
    /^CREATE DATABASE / {
        :more
        /`( \/\*!40100 [^`]*| \/\*!40100 .* COMMENT .*)?;$/! { N; b more }
        s/^[^`]*`(([^`]|``)*)`.*/\1\x00/; s/``/`/g; p
    }
    $ { /^-- Dump completed/ { s/.*/complete/; p } }')
wait $! && ((${#found[@]})) && [[ ${found[-1]#$'\n'} = $'complete\n' ]] ||
    fail "$DUMP is damaged or incomplete. Load another dump."
[[ ! -f $ACCOUNTS || $(tail -n 1 -- "$ACCOUNTS") = "-- Dump completed"* ]] ||
    fail "$ACCOUNTS is damaged or incomplete. Load another dump, or a copy of this one under another name."
schemas=("${found[@]:0:${#found[@]}-1}")
((${#schemas[@]})) || fail "$DUMP has no database. It may be the dump of a new, empty server."
names= drops="SET foreign_key_checks = 0;"
for index in "${!schemas[@]}"; do
    schema=${schemas[index]}
    ((index == 0)) || schema=${schema#$'\n'}
    [[ ! $schema =~ ^(mysql|sys|hamgr|information_schema|performance_schema)$ ]] ||
        fail "$DUMP has the database $schema, which belongs to the server. Load such a dump with mariadb itself."
    names+="${names:+,}IF(@@lower_case_table_names, LOWER($(quote "$schema")), $(quote "$schema"))"
    drops+="DROP DATABASE IF EXISTS \`${schema//\`/\`\`}\`;"$'\n'
done
is_in_dump() { echo "CONVERT($1 USING utf8mb4) COLLATE utf8mb4_bin IN ($names)"; }

echo "Waiting until $DB_HOST takes writes."
until answer=$(ask 'SELECT @@read_only + 0' 2>&1) && [[ ${answer##*$'\n'} = 0 ]]; do
    [[ $answer != *"ERROR 1045"* ]] || fail "$answer"
    ((SECONDS - ${waits_since:=$SECONDS} < 600)) || fail "$DB_HOST has taken no writes for ten minutes. $answer"
    sleep 1
done
session=$(ask "SELECT IFNULL(IS_USED_LOCK('hamgr-load'), 0)")
((session == 0)) || fail "Another load is running. If its pod is gone, end its session with: KILL $session"
if [[ -z ${REPLACE-} ]]; then
    used=$(ask "SELECT table_schema FROM information_schema.tables WHERE $(is_in_dump table_schema)
        UNION SELECT routine_schema FROM information_schema.routines WHERE $(is_in_dump routine_schema)
        UNION SELECT event_schema FROM information_schema.events WHERE $(is_in_dump event_schema)")
    [[ -z $used ]] || fail "These databases have tables, routines or events already: ${used//$'\n'/, }. To drop them, $AGAIN"
    drops=
fi
distrusts=$(ask 'SELECT @@log_bin AND NOT @@log_bin_trust_function_creators')
if ((distrusts)); then
    unsafe=$(zcat -- "$DUMP" | sed -nE '/^DELIMITER ;;$/,/^DELIMITER ;$/ {
        /^CREATE DEFINER=[^ ]* (AGGREGATE )?FUNCTION /h
        /^    (NO SQL|READS SQL DATA|DETERMINISTIC)$/ { z; h }
        /^DELIMITER ;$/ { z; x; /./p }
    }')
    [[ -z $unsafe ]] || fail "This server has a binary log, so it would refuse: ${unsafe%%$'\n'*}." \
        "Run SET GLOBAL log_bin_trust_function_creators = 1, or give a pair param.trust_function_creators=true."
fi

# A replica stops at a role that is granted to CURRENT_USER, so that account is written out.
me=$(ask "SELECT CONCAT(QUOTE(SUBSTRING_INDEX(CURRENT_USER, '@', 1)), '@',
    QUOTE(SUBSTRING_INDEX(CURRENT_USER, '@', -1)))" | sed 's/[\\&/]/\\&/g')
# The server's own accounts stay as they are. Only CREATE USER IF NOT EXISTS may set a password.
load_accounts() {
    local own="[\`'](root|healthcheck|mariadb\.sys|hamgr_set_admin|hamgr_replica_\w*)[\`']@[\`'][^\`']*[\`']"
    local method="\w+( USING '([^'\\\\]|\\\\.)*')?"
    sed -E "
        /SQL_MODE=/d
        /^\/\*M!100005 GRANT /s/ TO $own/ TO CURRENT_USER/
        /$own/d
        s/ TO CURRENT_USER(\(\))?/ TO $me/
        /^GRANT /s/ IDENTIFIED (BY PASSWORD '[^']*'|VIA $method( OR $method)*)//" <"$ACCOUNTS" |
        "${client[@]}" "${server[@]}" --force --init-command="SET sql_mode = 'NO_AUTO_CREATE_USER'" 2>&1 || true
}

outcome="The database is incomplete, so keep the application stopped. To load it again, $AGAIN"
echo "Loading $DUMP. If this log ends here: $outcome"
# A view needs its definer first, and a grant needs its table. So the accounts are loaded before and after.
[[ ! -f $ACCOUNTS ]] || load_accounts >/dev/null
{
    printf '%s\n' "DELIMITER //" "IF NOT GET_LOCK('hamgr-load', 0) THEN" \
        "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'Another load is running'; END IF//" "DELIMITER ;" \
        "SET lock_wait_timeout = 60;" "$drops"
    zcat -- "$DUMP" || echo "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'The file could not be read';"
} | "${client[@]}" "${server[@]}" &
loader=$!
# After a failover the connection may hang, but the new server shows that the session is gone.
(
    misses=0
    while ((misses < 2)) && sleep 5; do
        [[ $(ask "SELECT IS_FREE_LOCK('hamgr-load')" 2>/dev/null) = 1 ]] && ((++misses)) || misses=0
    done
    echo "The server has lost this session, as in a restart or a failover." >&2
    kill "$loader"
) >/dev/null &
watchdog=$!
status=0
wait "$loader" || status=$?
kill "$watchdog" 2>/dev/null || true
((status == 0))

outcome="All rows are loaded, but some accounts are not. Correct the cause above. To load it again, $AGAIN"
if [[ -f $ACCOUNTS ]]; then
    errors=$(load_accounts)
    # A grant may outlive its table, column or routine.
    ! grep -E '^ERROR' <<<"$errors" | grep -vE '^ERROR (1054|1146|1305) ' >&2 || exit 1
    echo "Created the accounts that the server lacked. The others keep their passwords."
else
    echo "There is no file $ACCOUNTS, so no account was created."
fi

outcome="All rows and accounts are loaded, but its events were not checked."
events=$(ask "SELECT CONCAT('ALTER EVENT \`', REPLACE(event_schema, '\`', '\`\`'), '\`.\`',
    REPLACE(event_name, '\`', '\`\`'), '\` ENABLE;') FROM information_schema.events
    WHERE status NOT IN ('ENABLED', 'DISABLED') AND $(is_in_dump event_schema)")
[[ -z $events ]] || printf '%s\n' "The replica's dump has disabled these events. Enable those that should run:" "$events"
echo "Loaded $DUMP."
