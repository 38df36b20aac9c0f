# A nightly dump from the replica of a pair, with its position in the binary log (docs/pair.md).
# Edit the image, the Service mariadb-ro, the Secret with root's password, and the claim's size.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mariadb-dumps
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 20Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: mariadb-dump
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 43200    # a Job that hangs must not hold up the next night's
      template:
        spec:
          restartPolicy: Never        # a switchover ends the dump, and the Job then tries again
          containers:
            - name: dump
              image: mariadb:10.11
              workingDir: /dumps
              env:
                - name: MYSQL_PWD
                  valueFrom: {secretKeyRef: {name: mariadb, key: root-password}}
              command:
                - bash
                - -euo
                - pipefail
                - -c
                - |
                  umask 077
                  name=$(date -u +%Y-%m-%dT%H%M%SZ)
                  dump() { mariadb-dump --host=mariadb-ro --user=root "$@"; }
                  dump --all-databases --ignore-database={mysql,sys,hamgr} --routines --events \
                    --single-transaction --master-data=2 --gtid | gzip >"$name.part"
                  position=$(zcat "$name.part" | sed -n "s/^-- SET GLOBAL gtid_slave_pos='\(.*\)';/\1/p")
                  dump --system=users --insert-ignore >"$name.accounts.sql"
                  sync
                  mv "$name.part" "${name}_${position:?the dump has no GTID}.sql.gz"
                  find . -maxdepth 1 -name '20*Z[._]*' -mtime +9 -delete
                  ls -l
              volumeMounts:
                - {name: dumps, mountPath: /dumps}
          volumes:
            - name: dumps
              persistentVolumeClaim: {claimName: mariadb-dumps}
