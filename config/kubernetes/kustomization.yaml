# hamgr on every node without Helm: copy this directory, change what stands below, then `kubectl apply -k .`
# Needed before: the namespace with its label (namespace.yaml), and the Secret hamgr-etcd with ca.crt, tls.crt and tls.key:
#   kubectl -n hamgr-system create secret generic hamgr-etcd --from-file=ca.crt --from-file=tls.crt --from-file=tls.key
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - hamgr.yaml
images:
  - name: hamgr
    newName: hamgr            # REPOSITORY/hamgr, built from the Containerfile
    newTag: 0.10.0
patches:
  - target: {kind: ConfigMap, name: hamgr}
    patch: |-
      - op: replace
        path: /data/hamgrd.yaml
        value: |
          cluster: main
          etcd:
            endpoints: ["https://etcd-1.example.com:2379", "https://etcd-2.example.com:2379", "https://etcd-3.example.com:2379"]
            ca: etcd/ca.crt
            cert: etcd/tls.crt
            key: etcd/tls.key
          metrics:
            listen: "[::]:9433"
