# The Kubernetes objects of the example: a single MariaDB on a ReadWriteOnce disk behind a Service.
# The Deployment is scaled to 0: hamgr takes its pod template and runs the pod itself.
# Create the password first:
#   kubectl create secret generic mariadb --from-literal=root-password="$(openssl rand -hex 16)"
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mariadb-data
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: sandbox-disk
  resources:
    requests:
      storage: 10Gi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mariadb
spec:
  replicas: 0
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: mariadb
  template:
    metadata:
      labels:
        app: mariadb
    spec:
      securityContext:
        fsGroup: 999
      terminationGracePeriodSeconds: 60
      containers:
        - name: mariadb
          image: mariadb:10.11
          env:
            - name: MARIADB_ROOT_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: mariadb
                  key: root-password
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: mysql
              containerPort: 3306
          # Waits inside the probe for the first answer: a probe each second would find it up to a second later.
          # Uses the password, or the server would log a refused login for each probe.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  export MYSQL_PWD="$MARIADB_ROOT_PASSWORD"
                  until mariadb-admin --user=root --host="$POD_IP" ping >/dev/null 2>&1; do sleep 0.05; done
            periodSeconds: 1
            timeoutSeconds: 5
          volumeMounts:
            - name: data
              mountPath: /var/lib/mysql
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: mariadb-data
---
apiVersion: v1
kind: Service
metadata:
  name: mariadb
spec:
  type: ClusterIP
  selector:
    app: mariadb
    hamgr.io/role: active
  publishNotReadyAddresses: true   # the label decides: the kubelet reports readiness a second after the server answers
  ports:
    - name: mysql
      port: 3306
      targetPort: mysql
