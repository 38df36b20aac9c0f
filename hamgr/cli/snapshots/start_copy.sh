# Starts MariaDB or MySQL, and ends with 0 once it answers. Arguments: DATA_DIRECTORY SOCKET SERVER_ARGUMENT...
directory=$1 socket=$2
shift 2
PATH=$PATH:/usr/sbin:/usr/libexec
[ -d "$directory/mysql" ] || { echo "the snapshot has no database in $directory"; exit 1; }
server=$(command -v mariadbd || command -v mysqld) || { echo "the image has no mariadbd or mysqld"; exit 127; }
admin=$(command -v mariadb-admin || command -v mysqladmin) || { echo "the image has no mariadb-admin or mysqladmin"; exit 127; }
[ "$(id -u)" != 0 ] || set -- "$@" --user="$(stat -c %u "$directory/mysql")"

"$server" "$@" &
pid=$!
# A refused login is an answer too, and ping counts it as one.
# Without the host and the protocol, a variable such as MYSQL_HOST would send it to another server.
until "$admin" --no-defaults --host=localhost --protocol=socket --socket="$socket" ping >/dev/null 2>&1; do
    if ! kill -0 $pid 2>/dev/null; then
        wait $pid
        [ $? != 137 ] || { echo "the server was killed, perhaps for lack of memory"; exit 137; }
        exit 1
    fi
    sleep 0.2
done
