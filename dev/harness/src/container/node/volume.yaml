---
# Unlike hostPath, the type local obeys fsGroup. A volume is never used for a second claim.
apiVersion: v1
kind: PersistentVolume
metadata: {name: "NUMBER"}
spec:
  storageClassName: local
  capacity: {storage: 8Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /opt/node/volumes/NUMBER}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]
