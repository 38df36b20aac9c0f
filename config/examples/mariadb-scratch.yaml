# A scratch server for the dumps of deployment/mariadb.
# It listens only inside its pod, and changes nothing in production. Its node needs room for the database.
# Printed by `hamgr manifest scratch deployment/mariadb -n shop` (docs/keep-the-data.md).
apiVersion: v1
kind: ConfigMap
metadata:
  name: mariadb-scratch
data:
  replay: |
    # Usage: bash replay GTID [SERVICE]
    # It loads the newest dump before that transaction, and applies the Service's logs up to and including it.
    set -euo pipefail
    fail() { echo "$*" >&2; exit 1; }
    sql() { mariadb --user=root "$@"; }
    last=${1-} host=${2:-$DB_HOST}
    [[ $last =~ ^[0-9]+-[0-9]+-[0-9]+$ ]] || fail "Name a GTID, such as 0-1-4711."

    dump=
    for file in /dumps/*.sql.gz; do
        [[ $file =~ _([0-9]+-[0-9]+-([0-9]+))\.sql\.gz$ ]] || continue
        if ((BASH_REMATCH[2] <= ${last##*-})); then
            dump=$file first=${BASH_REMATCH[1]}
        fi
    done
    [[ $dump ]] || fail "No dump is older than $last."
    mkdir /tmp/used 2>/dev/null || fail "This server was used already. Delete its pod, and create it again."
    echo "Loading $dump"
    zcat "$dump" | sql --max-allowed-packet=1G

    password=${DB_PASSWORD-}
    [[ -z ${DB_PASSWORD_IS_FILE-} ]] || password=$(printf %s "$password") # the image drops a file's last newline
    password=${password//\\/\\\\}
    password=${password//\'/\'\'}
    sql <<END
    SET GLOBAL gtid_slave_pos = '$first';
    CHANGE MASTER TO master_host = '$host', master_port = $DB_PORT, master_user = '$DB_USER',
        master_password = '$password', master_ssl = 1, master_use_gtid = slave_pos;
    START SLAVE UNTIL master_gtid_pos = '$last';
    END
    until [[ $(sql -Nse "SELECT MASTER_GTID_WAIT('$last', 5)") = 0 ]]; do
        status=$(sql -e 'SHOW SLAVE STATUS\G')
        if grep -E 'Last_(IO|SQL)_Error: .' <<<"$status" >&2; then
            fail "The logs could not be applied, so copy nothing from this server. If $host lacks them, as after" \
                "a reseed, create this pod again and name the pair's other Service after the GTID."
        fi
        echo "Applied up to $(sql -Nse 'SELECT @@gtid_slave_pos')"
    done
    reached=$(sql -Nse 'STOP SLAVE; SELECT @@gtid_slave_pos')
    [[ $reached = "$last" ]] || fail "The logs have no transaction $last: the server is at $reached."
    echo "The scratch server has every transaction up to $last."
---
apiVersion: v1
kind: Pod
metadata:
  name: mariadb-scratch
  labels:
    hamgr.io/dump-of: mariadb
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  containers:
  - name: mariadb
    image: mariadb:10.11
    env:
    - name: DB_HOST
      value: mariadb
    - name: DB_PORT
      value: '3306'
    - name: DB_USER
      value: root
    - name: DB_PASSWORD
      valueFrom:
        secretKeyRef:
          name: mariadb
          key: root-password
    - name: MARIADB_ALLOW_EMPTY_ROOT_PASSWORD
      value: 'yes'
    securityContext: {}
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
      limits: {}
    args:
    - --bind-address=127.0.0.1
    - --server-id=1000
    - --replicate-wild-ignore-table=mysql.%
    - --replicate-wild-ignore-table=hamgr.%
    - --max-allowed-packet=1G
    - --innodb-flush-log-at-trx-commit=0
    - --event-scheduler=OFF
    readinessProbe:
      exec:
        command:
        - mariadb-admin
        - ping
        - --user=root
        - --host=127.0.0.1
      periodSeconds: 2
      timeoutSeconds: 5
    volumeMounts:
    - name: data
      mountPath: /var/lib/mysql
    - name: run
      mountPath: /run/mysqld
    - name: tmp
      mountPath: /tmp
    - name: no-scripts
      mountPath: /docker-entrypoint-initdb.d
    - name: dumps
      mountPath: /dumps
      readOnly: true
    - name: scripts
      mountPath: /scripts
  volumes:
  - name: dumps
    persistentVolumeClaim:
      claimName: mariadb-dumps
  - name: scripts
    configMap:
      name: mariadb-scratch
  - name: data
    emptyDir: {}
  - name: run
    emptyDir: {}
  - name: tmp
    emptyDir: {}
  - name: no-scripts
    emptyDir: {}
