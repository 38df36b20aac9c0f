# A scratch server that goes back to an earlier moment of a pair, from a dump of mariadb-dump.yaml and the primary's
# binary logs (docs/pair.md). It listens only inside its pod, and changes nothing in the pair.
# Edit the image, the Service mariadb, and the Secret with root's password. The node needs room for the whole database.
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
    last=${1-} host=${2:-mariadb}
    [[ $last =~ ^[0-9]+-[0-9]+-[0-9]+$ ]] || fail "Name a GTID, such as 0-1-4711."
    mkdir /tmp/used 2>/dev/null || fail "This server was used already. Delete its pod, and create it again."

    dump=
    for file in /dumps/*.sql.gz; do
        [[ $file =~ _([0-9]+-[0-9]+-([0-9]+))\.sql\.gz$ ]] || continue
        if ((BASH_REMATCH[2] <= ${last##*-})); then
            dump=$file first=${BASH_REMATCH[1]}
        fi
    done
    [[ $dump ]] || fail "No dump is older than $last."
    echo "Loading $dump"
    zcat "$dump" | mariadb

    password=${PAIR_PASSWORD//\\/\\\\}
    password=${password//\'/\'\'}
    mariadb <<END
    SET GLOBAL gtid_slave_pos = '$first';
    CHANGE MASTER TO master_host = '$host', master_user = 'root', master_password = '$password',
        master_use_gtid = slave_pos;
    START SLAVE UNTIL master_gtid_pos = '$last';
    END
    until [[ $(mariadb -Nse "SELECT MASTER_GTID_WAIT('$last', 5)") = 0 ]]; do
        status=$(mariadb -e 'SHOW SLAVE STATUS\G')
        if grep -E 'Last_(IO|SQL)_Error: .' <<<"$status" >&2; then
            fail "The logs could not be applied."
        fi
        echo "Applied up to $(mariadb -Nse 'SELECT @@gtid_slave_pos')"
    done
    reached=$(mariadb -Nse 'STOP SLAVE; SELECT @@gtid_slave_pos')
    [[ $reached = "$last" ]] || fail "The logs have no transaction $last: the server is at $reached."
    echo "The scratch server has every transaction up to $last."
---
apiVersion: v1
kind: Pod
metadata:
  name: mariadb-scratch
spec:
  containers:
    - name: mariadb
      image: mariadb:10.11
      args:
        - --bind-address=127.0.0.1
        - --server-id=1000            # not that of one of the pair's servers
        - --replicate-wild-ignore-table=mysql.%
        - --replicate-wild-ignore-table=hamgr.%
        - --max-allowed-packet=1G
        - --innodb-flush-log-at-trx-commit=0
      env:
        - {name: MARIADB_ALLOW_EMPTY_ROOT_PASSWORD, value: "yes"}
        - name: PAIR_PASSWORD
          valueFrom: {secretKeyRef: {name: mariadb, key: root-password}}
      readinessProbe:
        exec: {command: [mariadb-admin, ping, --host=127.0.0.1]}
        periodSeconds: 2
        timeoutSeconds: 5
      volumeMounts:
        - {name: data, mountPath: /var/lib/mysql}
        - {name: dumps, mountPath: /dumps, readOnly: true}
        - {name: scripts, mountPath: /scripts}
  volumes:
    - {name: data, emptyDir: {}}
    - name: dumps
      persistentVolumeClaim: {claimName: mariadb-dumps}
    - name: scripts
      configMap: {name: mariadb-scratch}
