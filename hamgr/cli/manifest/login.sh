set -euo pipefail
export LC_ALL=C MYSQL_PWD=${DB_PASSWORD-}
[[ -z ${DB_PASSWORD_IS_FILE-} ]] || MYSQL_PWD=$(printf %s "$MYSQL_PWD") # the image drops a file's last newline
login=(--user="$DB_USER" --default-character-set=utf8mb4 --max-allowed-packet=1G --skip-ssl-verify-server-cert)
server=(--host="$DB_HOST" --port="$DB_PORT")
client=(mariadb "${login[@]}" --connect-timeout=10 --skip-reconnect --binary-mode --batch --raw --skip-column-names)
ask() { "${client[@]}" "${server[@]}" --execute="$1"; }
