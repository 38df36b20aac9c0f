#!/bin/sh
# Starts MariaDB with the behavior of the official image. An empty data directory is initialized in place, and a
# temporary server then creates the accounts. This is deliberately not atomic: after a kill in between, the directory
# counts as initialized and has no accounts.
set -eu

case ${1:-mariadbd} in
-*) ;;
mariadbd | mysqld) [ $# -eq 0 ] || shift ;;
*) exec "$@" ;;
esac

datadir=$({ my_print_defaults --mysqld && printf '%s\n' "$@"; } | sed -n 's/^--datadir=//p' | tail -n 1)
mkdir -p "$datadir"
if [ "$(id -u)" = 0 ]; then
    find "$datadir" /run/mysqld ! -user mysql -exec chown mysql: '{}' +
    exec setpriv --reuid=mysql --regid=mysql --init-groups "$0" mariadbd "$@"
fi

root_password=${MARIADB_ROOT_PASSWORD-${MYSQL_ROOT_PASSWORD-}}
database=${MARIADB_DATABASE-${MYSQL_DATABASE-}}
user=${MARIADB_USER-${MYSQL_USER-}}

quote() { printf "'%s'" "$(printf %s "$1" | sed -e 's/\\/\\\\/g' -e "s/'/''/g")"; }

print_accounts() {
    cat <<END
SET sql_log_bin = 0;
DROP USER IF EXISTS root@'127.0.0.1', root@'::1', root@'$(hostname)';
ALTER USER root@localhost IDENTIFIED BY $(quote "$root_password");
GRANT ALL ON *.* TO root@'%' IDENTIFIED BY $(quote "$root_password") WITH GRANT OPTION;
SET sql_log_bin = 1;
END
    [ -z "$database" ] || printf 'CREATE DATABASE IF NOT EXISTS `%s`;\n' "$database"
    [ -n "$user" ] || return 0
    printf 'CREATE USER %s IDENTIFIED BY %s;\n' "$(quote "$user")" "$(quote "${MARIADB_PASSWORD-${MYSQL_PASSWORD-}}")"
    [ -z "$database" ] || printf 'GRANT ALL ON `%s`.* TO %s;\n' "$database" "$(quote "$user")"
}

if [ ! -d "$datadir/mysql" ]; then
    if [ -z "$root_password${MARIADB_ALLOW_EMPTY_ROOT_PASSWORD-}" ]; then
        echo "The database is not initialized: set MARIADB_ROOT_PASSWORD or MARIADB_ALLOW_EMPTY_ROOT_PASSWORD" >&2
        exit 1
    fi
    echo "Initializing $datadir"
    mariadb-install-db --datadir="$datadir" --rpm --cross-bootstrap --skip-test-db \
        --auth-root-authentication-method=normal "$@" --skip-log-bin
    echo "Starting a temporary server"
    mariadbd "$@" --skip-networking --skip-slave-start --socket=/run/mysqld/mysqld.sock &
    server=$!
    until mariadb-admin --user=root ping >/dev/null 2>&1; do
        kill -0 "$server"
        sleep 1
    done
    print_accounts | mariadb --user=root
    for file in /docker-entrypoint-initdb.d/*.sql; do
        [ ! -e "$file" ] || MYSQL_PWD=$root_password mariadb --user=root ${database:+"$database"} <"$file"
    done
    kill "$server"
    wait "$server"
fi
exec "${MARIADB_LAUNCHER:-mariadbd}" "$@"
