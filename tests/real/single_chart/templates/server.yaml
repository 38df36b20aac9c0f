apiVersion: apps/v1
kind: Deployment
metadata:
  name: mariadb
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: mariadb}
  template:
    metadata:
      labels: {app: mariadb}
    spec:
      containers:
        - name: mariadb
          image: mariadb:10.11
          env:
            - {name: MARIADB_ROOT_PASSWORD, value: change-me}
          readinessProbe:
            tcpSocket: {port: 3306}
            periodSeconds: 1
            failureThreshold: 10
          volumeMounts:
            - {name: data, mountPath: /var/lib/mysql}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: mariadb-data}
---
apiVersion: v1
kind: Service
metadata:
  name: mariadb
spec:
  type: LoadBalancer
  selector: {app: mariadb}
  ports:
    - port: 3306
