{{- if not .Values.join.existingSecret }}
{{- $component := list . "bootstrap" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
spec:
  serviceName: {{ include "gossip-price.fullname" . }}-bootstrap
  # This lets a corrected release replace a pod that isn't ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "gossip-price.selectorLabels" $component | nindent 6 }}
  template:
    metadata:
      {{- include "gossip-price.podMetadata" $component | nindent 6 }}
    spec:
      {{- include "gossip-price.podSpec" (list . 1000 dict) | nindent 6 }}
      containers:
        - name: node
          {{- include "gossip-price.nodeContainer" . | nindent 10 }}
          env:
            {{- include "gossip-price.env" $component | nindent 12 }}
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            timeoutSeconds: 5
      {{- with .Values.extraVolumes }}
      volumes:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    {{- include "gossip-price.volumeClaim" .Values.persistence | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
spec:
  selector:
    {{- include "gossip-price.selectorLabels" $component | nindent 4 }}
  ports:
    - { name: p2p, port: 8000 }
{{- end }}
