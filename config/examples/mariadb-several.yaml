# The Kubernetes objects of several-databases.yaml: for each database a claim, and a Deployment that is scaled to 0.
# Create the passwords first:
#   kubectl create secret generic databases --from-literal=orders="$(openssl rand -hex 16)" \
#     --from-literal=stock="$(openssl rand -hex 16)" \
#     --from-literal=reports="$(openssl rand -hex 16)"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: orders}
spec: {accessModes: [ReadWriteOnce], storageClassName: sandbox-disk, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  replicas: 0
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      containers:
        - name: mariadb
          image: mariadb:10.11
          env: [{name: MARIADB_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: databases, key: orders}}}]
          volumeMounts: [{name: data, mountPath: /var/lib/mysql}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: orders}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: stock}
spec: {accessModes: [ReadWriteOnce], storageClassName: sandbox-disk, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stock}
spec:
  replicas: 0
  selector: {matchLabels: {app: stock}}
  template:
    metadata: {labels: {app: stock}}
    spec:
      containers:
        - name: mariadb
          image: mariadb:10.11
          env: [{name: MARIADB_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: databases, key: stock}}}]
          volumeMounts: [{name: data, mountPath: /var/lib/mysql}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: stock}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: reports}
spec: {accessModes: [ReadWriteOnce], storageClassName: sandbox-disk, resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: reports}
spec:
  replicas: 0
  selector: {matchLabels: {app: reports}}
  template:
    metadata: {labels: {app: reports}}
    spec:
      containers:
        - name: mariadb
          image: mariadb:10.11
          env: [{name: MARIADB_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: databases, key: reports}}}]
          volumeMounts: [{name: data, mountPath: /var/lib/mysql}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: reports}}]
