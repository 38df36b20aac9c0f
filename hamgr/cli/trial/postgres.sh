# Starts the PostgreSQL of a trial in $DATA. The images' own entry points differ too much to be used.
set -eu
PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | tail -n 1)

as_user=
if [ "$(id -u)" = 0 ]; then
    for user in postgres nobody nonroot; do ! id "$user" >/dev/null 2>&1 || break; done
    install -d -o "$user" "$DATA"
    if program=$(command -v gosu || command -v su-exec); then
        as_user="$program $user"
    else
        as_user="setpriv --reuid=$user --regid=$(id -g "$user") --clear-groups"
    fi
fi

# A pod's fsGroup makes the directory writable for the group at each mount, which the server refuses.
directory=$DATA/postgres
if [ -e "$directory/PG_VERSION" ]; then
    chmod 700 "$directory"
else
    $as_user sh -c 'echo "$PASSWORD" >"$DATA/password"'
    $as_user initdb --username=postgres --pwfile="$DATA/password" --auth=scram-sha-256 -D "$directory"
    echo "host all all all scram-sha-256" >>"$directory/pg_hba.conf"
    sync "$directory/pg_hba.conf"
fi
exec $as_user postgres -D "$directory" -h '*' -p "$PORT" -k ''
