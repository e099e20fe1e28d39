{{- if .Values.simulate }}
{{- $component := list . "prices" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "gossip-price.selectorLabels" $component | nindent 6 }}
  template:
    metadata:
      {{- include "gossip-price.podMetadata" $component | nindent 6 }}
    spec:
      {{- include "gossip-price.podSpec" (list . 1000 dict) | nindent 6 }}
      containers:
        - name: prices
          {{- include "gossip-price.container" . | nindent 10 }}
          args: [simulate-prices, --listen, '0.0.0.0:8080']
          ports:
            - { name: http, containerPort: 8080 }
          readinessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
spec:
  selector:
    {{- include "gossip-price.selectorLabels" $component | nindent 4 }}
  ports:
    - { name: http, port: 8080 }
{{- end }}
