# Runs one signer on Kubernetes. Set the image, GP_BOOTSTRAPADDR and GP_SIGNERS below, and create the database secret:
#
#   kubectl create secret generic signer --from-literal=database-url=postgres://user:password@db.example.com/prices
#
# The node creates its key on the first start. To print its address, which you then add to GP_SIGNERS:
#
#   kubectl exec signer-0 -- node /app/dist/main.js keys show
#
# If you run several replicas, set podManagementPolicy: Parallel, because a pod isn't ready until it has found other nodes.
apiVersion: v1
kind: Service
metadata: { name: signer }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they become ready
  selector: { app: signer }
  ports: [{ name: p2p, port: 8000 }, { name: http, port: 8080 }]
---
apiVersion: apps/v1
kind: StatefulSet # guarantees that two pods never use the same volume, and thus the same key
metadata: { name: signer }
spec:
  serviceName: signer
  selector: { matchLabels: { app: signer } }
  template:
    metadata: { labels: { app: signer } }
    spec:
      terminationGracePeriodSeconds: 15
      securityContext: { runAsUser: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
      containers:
        - name: node
          image: registry.example.com/gossip-price
          env:
            - { name: GP_BOOTSTRAPADDR, value: /dns4/bootstrap.example.com/tcp/8000 }
            - { name: GP_SIGNERS, value: '0x…,0x…,0x…,0x…' }
            - { name: GP_DATABASEURL, valueFrom: { secretKeyRef: { name: signer, key: database-url } } }
          ports: [{ name: p2p, containerPort: 8000 }, { name: http, containerPort: 8080 }]
          # Don't probe /healthz here: it fails on every node when the network has no quorum.
          livenessProbe: { httpGet: { path: /livez, port: http }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, timeoutSeconds: 5 }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
