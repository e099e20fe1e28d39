# Runs one signer of an existing, statically configured network on Kubernetes, without Helm. For a whole network, or to join with an
# invitation, use the chart in charts/gossip-price.
#
# 1. Set the image in both places below. Set GP_BOOTSTRAPADDR to the address of any running node of the network.
# 2. Create the database secret, and apply this file:
#
#      kubectl create secret generic signer --from-literal=database-url=postgres://user:password@db.example.com/prices
#      kubectl apply -f kubernetes.yaml
#
# 3. The pod creates its key, and then keeps failing because GP_SIGNERS is still a placeholder. Print the key's address, and have
#    the other operators add it to their GP_SIGNERS:
#
#      kubectl logs signer-0 -c key
#
# 4. Set GP_SIGNERS below to the same list, and add any other network settings. Apply the file again, and delete the pod, because
#    a StatefulSet doesn't replace a pod that isn't ready:
#
#      kubectl apply -f kubernetes.yaml && kubectl delete pod signer-0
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
  # To run several signers, uncomment these lines before you first apply the file, because the policy can't be changed later. With
  # GP_BOOTSTRAPADDR=/dns4/signer/tcp/8000, they need no bootstrap node. Follow steps 3 and 4 for each pod.
  # replicas: 4
  # podManagementPolicy: Parallel
  selector: { matchLabels: { app: signer } }
  template:
    metadata: { labels: { app: signer } }
    spec:
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: key # keeps an existing key
          image: registry.example.com/gossip-price
          args: [keys, provision, /data]
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: data, mountPath: /data }]
      containers:
        - name: node
          image: registry.example.com/gossip-price
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          env:
            - { name: GP_BOOTSTRAPADDR, value: /dns4/bootstrap.example.com/tcp/8000 }
            - { name: GP_SIGNERS, value: '0x…,0x…,0x…,0x…' }
            - { name: GP_DATABASEURL, valueFrom: { secretKeyRef: { name: signer, key: database-url } } }
          ports: [{ name: p2p, containerPort: 8000 }, { name: http, containerPort: 8080 }]
          # Don't probe /healthz here: it fails on every node when the network has no quorum.
          livenessProbe: { httpGet: { path: /livez, port: http }, timeoutSeconds: 5, failureThreshold: 6 }
          # With several signers, use /readyz/signing, so that a rollout waits until each one signs again.
          readinessProbe: { httpGet: { path: /readyz, port: http }, timeoutSeconds: 5 }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
