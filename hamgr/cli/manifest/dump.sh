umask 027
if [[ -s .job-$JOB_UID ]]; then
    echo "This Job has written $(<".job-$JOB_UID") already."
    exit
fi
name=$(date -u +%Y-%m-%dT%H%M%SZ)
finish() {
    if (($?)); then
        df -h . >&2
        echo "The dump has failed, and the earlier ones are kept. Correct the error above, or grow a full claim." >&2
    fi
    rm -f "$name".*part
}
trap finish EXIT
find . -maxdepth 1 -name '20*Z.*part' -mmin +60 -delete # of a pod that was killed

if [[ ${DB_READS_HOST-} ]]; then
    server=(--host="$DB_READS_HOST" --port="$DB_READS_PORT")
    if ! ask 'DO 1'; then
        echo "No replica answers at $DB_READS_HOST, so this dump comes from $DB_HOST."
        server=(--host="$DB_HOST" --port="$DB_PORT")
    fi
fi
dump() { mariadb-dump "${login[@]}" "${server[@]}" "$@"; }

# A default of NEXTVAL can be loaded only after its sequence, and not under LOCK TABLES.
options=(--routines --events --skip-add-locks)
own=(mysql sys hamgr information_schema performance_schema '#mysql50#lost+found' '#mysql50#hamgr-saved')
names=$(ask "SELECT HEX(schema_name) FROM information_schema.schemata
    WHERE BINARY schema_name NOT IN ($(printf "'%s'," "${own[@]}") '.') ORDER BY schema_name NOT IN
    (SELECT table_schema FROM information_schema.tables WHERE table_type = 'SEQUENCE'), schema_name")
databases=(--databases --)
for hex in $names; do
    printf -v schema %b "$(sed 's/../\\x&/g' <<<"$hex")"
    databases+=("$schema")
done
[[ $names ]] || databases=(--all-databases "${own[@]/#/--ignore-database=}")
has_log=$(ask 'SELECT @@log_bin')
((!has_log)) || options+=(--master-data=2 --gtid)
versioned=$(ask "SELECT COUNT(*) FROM information_schema.tables WHERE table_type = 'SYSTEM VERSIONED'")
if ((versioned)); then
    by_transaction=$(ask "SELECT GROUP_CONCAT(table_schema, '.', table_name) FROM information_schema.columns
        WHERE generation_expression = 'ROW END' AND data_type = 'bigint' HAVING COUNT(*)")
    without="This dump has the current rows of system-versioned tables, but not their history"
    if [[ $by_transaction ]]; then
        echo "$without: MariaDB dumps none while a table is versioned by transaction ($by_transaction)."
    elif [[ $(mariadb-dump --help) != *--dump-history* ]]; then
        echo "$without: that needs MariaDB 10.11."
    else
        options+=(--dump-history)
    fi
fi

# A current row ends at the latest time that its server knows, which changed in MariaDB 11.5. With the other
# time, a server would take each of these rows for a deleted one. If row_end is the last column, no other changes.
old="'2038-01-19 03:14:07.999999'" new="'2106-02-07 06:28:15.999999'"
dump "${options[@]}" --single-transaction "${databases[@]}" | sed -E "
    /^-- SET GLOBAL gtid_slave_pos=/w $name.gtid.part
    /^\/\*M!101100 SET @old_system_versioning/,/^\/\*M!101100 SET system_versioning/ {
        /^INSERT INTO /h
        G
        /\n.*[ \`]row_end\`?\) VALUES/ s/,($old|$new)(\)[,;])/,@row_end\2/g
        /\n.*[ \`]row_end\`?\) VALUES/! s/([(,])($old|$new)([,)])/\1@row_end\3/g
        s/\n.*//
        /^\/\*M!101100 SET @old/a SET @row_end = $old /*M!110500 , @row_end = $new */;
    }" | gzip >"$name.part"
position=$(sed -n "\$s/.*='\([0-9,-]*\)';/\1/p" "$name.gtid.part")
has_public=$(ask "SELECT COUNT(*) FROM mysql.user WHERE user = 'PUBLIC' AND is_role = 'Y'")
{
    ((!has_public)) || ask 'SHOW GRANTS FOR PUBLIC' | sed 's/$/;/' # mariadb-dump leaves these out
    dump --system=users --insert-ignore
} >"$name.accounts.part"
file=$name${position:+_$position}.sql.gz
sync "$name.part" "$name.accounts.part"
mv "$name.accounts.part" "$name.accounts.sql"
mv "$name.part" "$file"
sync .

# Only a complete dump lets older ones go.
find . -maxdepth 1 \( -name '20*Z[._]*' -o -name '.job-*' \) -mtime +9 -delete
echo "$file" >".job-$JOB_UID"
ls -l 20*.sql*
echo "Wrote $file."
