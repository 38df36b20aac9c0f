apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mariadb-data
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: sandbox-zonal
  resources:
    requests: {storage: 1Gi}
