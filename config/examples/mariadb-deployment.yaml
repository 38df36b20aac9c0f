# The tutorial's MariaDB: one replica, one disk, a Service.
# Create the password first:
#   kubectl create secret generic mariadb --from-literal=root-password="$(openssl rand -hex 16)"
# To protect it:
#   kubectl hamgr protect deployment/mariadb
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mariadb-data
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 20Gi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mariadb
spec:
  replicas: 1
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
      containers:
        - name: mariadb
          image: mariadb:10.11
          env:
            - name: MARIADB_ROOT_PASSWORD
              valueFrom: {secretKeyRef: {name: mariadb, key: root-password}}
          ports:
            - containerPort: 3306
          readinessProbe:
            tcpSocket: {port: 3306}
            periodSeconds: 1
            failureThreshold: 10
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
  ports:
    - port: 3306
