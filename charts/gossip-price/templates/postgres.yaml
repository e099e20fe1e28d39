{{- if include "gossip-price.runsPostgres" . }}
{{- $name := include "gossip-price.fullname" . }}
{{- $component := list . "postgres" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
spec:
  serviceName: {{ $name }}-postgres
  # This lets a corrected release replace a pod that isn't ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "gossip-price.selectorLabels" $component | nindent 6 }}
  template:
    metadata:
      {{- include "gossip-price.podMetadata" $component | nindent 6 }}
    spec:
      {{- include "gossip-price.podSpec" (list . 999 dict) | nindent 6 }}
      containers:
        - name: postgres
          image: {{ .Values.postgres.image | quote }}
          {{- include "gossip-price.containerSecurity" . | nindent 10 }}
          resources:
            {{- toYaml .Values.postgres.resources | nindent 12 }}
          env:
            - { name: POSTGRES_DB, value: prices }
            - name: POSTGRES_PASSWORD
              valueFrom: { secretKeyRef: { name: {{ $name }}-keys, key: postgres-password } }
            # Postgres must own its directory, and the root of a volume belongs to root.
            - { name: PGDATA, value: /var/lib/postgresql/data/pgdata }
          ports:
            - { name: postgres, containerPort: 5432 }
          readinessProbe:
            # Check over TCP, because the Unix socket already accepts connections while the database is still being initialized.
            exec: { command: [pg_isready, -h, 127.0.0.1, -U, postgres] }
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/postgresql/data }
            - { name: socket, mountPath: /var/run/postgresql }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: socket, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    {{- include "gossip-price.volumeClaim" .Values.postgres.persistence | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
spec:
  selector:
    {{- include "gossip-price.selectorLabels" $component | nindent 4 }}
  ports:
    - { name: postgres, port: 5432 }
{{- end }}
