# Prints the transactions that this instance had and its set went on without, each once, as SQL for the primary.
# Usage: sh hamgr-export.sh [NAME...]. A name is that of a file in hamgr-saved, without .sql. Default: all, oldest first.
set -eu
cd "$(dirname "$0")/hamgr-saved" 2>/dev/null || exit 0
# shellcheck disable=SC2012,SC2046
[ $# != 0 ] || set -- $(ls -tr | sed -n 's/[.]\(sql\|binlog\)$//p')
[ $# != 0 ] || exit 0
for name; do
    if [ ! -e "$name.sql" ]; then
        echo "hamgr: $PWD/$name.sql does not exist" >&2
        [ ! -e "$name.binlog" ] || echo "hamgr: the binary log is damaged or encrypted; $name.binlog is a copy of it" >&2
        exit 1
    fi
    shift
    set -- "$@" "$name.sql"
done
# A transaction's first line identifies it even if its GTID was used twice. mariadb-binlog prints the session's state
# only when it changes, so that is kept from transactions that are left out.
LC_ALL=C awk '
    FNR == 1 || /^DELIMITER ;$/ { keep = 1; use = "" }
    /^#[0-9].*\tGTID [0-9]/ { keep = !seen[$0]++ }
    /^\/\*M?!100001 SET @@session[.](gtid_|server_id)/ { next }
    /^use `/ { use = $0; next }
    keep && use && /^SET TIMESTAMP=/ { print use; use = "" }
    keep || /^(SET @@session[.]|\/\*!\\C )/' "$@"
