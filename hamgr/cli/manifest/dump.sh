umask 027
if [[ -s .job-$JOB_UID ]]; then
    echo "This Job has written $(<".job-$JOB_UID") already."
    exit
fi
name=$(date -u +%Y-%m-%dT%H%M%SZ)
finish() {
    if (($?)); then
        df -h . >&2
        echo "The dump has failed, and the earlier ones are kept. If the claim above is full, grow it." >&2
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

options=(--all-databases --ignore-database={mysql,sys,hamgr,'#mysql50#lost+found'} --routines --events)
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
# time, a server would take each of these rows for a deleted one.
old="'2038-01-19 03:14:07.999999'" new="'2106-02-07 06:28:15.999999'"
dump "${options[@]}" --single-transaction | sed -E "
    /^-- SET GLOBAL gtid_slave_pos=/w $name.gtid.part
    /^\/\*M!101100 SET @old_system_versioning/,/^\/\*M!101100 SET system_versioning/ {
        s/([(,])($old|$new)([,)])/\1@row_end\3/g
        /^\/\*M!101100 SET @old/a SET @row_end = $old /*M!110500 , @row_end = $new */;
    }" | gzip >"$name.part"
position=$(sed -n "\$s/.*='\([0-9,-]*\)';/\1/p" "$name.gtid.part")
dump --system=users --insert-ignore >"$name.accounts.part"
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
