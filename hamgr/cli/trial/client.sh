# The client of a trial. It runs in the database's image, and its log is its memory:
#   ack ROW SERVER DIRECTORY   the server has acknowledged this row
#   stored ROW...              all rows of a server that differs from the last one
#   error TEXT                 an attempt has failed
# Each attempt is a new connection, so no reset of connections is needed.

if [ "$ENGINE" = postgres ]; then
    PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | tail -n 1)
    export PGPASSWORD="$PASSWORD" PGCONNECT_TIMEOUT=2 PGOPTIONS=--client-min-messages=error
    query() { timeout 5 psql -h "$HOST" -p "$PORT" -U postgres -qAtX -F ' ' -c "$1" postgres; }
    create='CREATE SCHEMA IF NOT EXISTS trial; CREATE TABLE IF NOT EXISTS trial.written (n INT PRIMARY KEY)'
    identify="SELECT extract(epoch FROM pg_postmaster_start_time()), current_setting('data_directory')"
else
    export MYSQL_PWD="$PASSWORD"
    program=$(command -v mariadb || echo mysql)
    query() { timeout 5 "$program" --no-defaults -h "$HOST" -P "$PORT" -u root --connect-timeout=1 -NB -e "$1"; }
    create='CREATE DATABASE IF NOT EXISTS trial;
        CREATE TABLE IF NOT EXISTS trial.written (n INT PRIMARY KEY) ENGINE=InnoDB'
    identify='SELECT @@hostname, @@datadir'
fi

set -f
errors=$ERRORS/errors
row=0
checked=
while :; do
    row=$((row + 1))
    if server=$(query "$create; INSERT INTO trial.written VALUES ($row); $identify" 2>"$errors"); then
        echo ack $row $server
        if [ "$server" != "$checked" ] && stored=$(query 'SELECT n FROM trial.written' 2>"$errors"); then
            echo stored $stored
            checked=$server
        fi
    else
        echo error $(cat "$errors")
    fi
    sleep 0.2
done
