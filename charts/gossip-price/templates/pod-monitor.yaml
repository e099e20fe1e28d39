{{- if (.Values.podMonitor).enabled }}
{{- $metadata := include "gossip-price.metadata" (list . "metrics") | fromYaml }}
{{- $_ := merge $metadata.labels (.Values.podMonitor.labels | default dict) }}
{{- $podLabels := omit (include "gossip-price.selectorLabels" (list . "metrics") | fromYaml) "app.kubernetes.io/component" -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- toYaml $podLabels | nindent 6 }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [signer, bootstrap] }
  podMetricsEndpoints:
    - port: http
      relabelings:
        # The alerts in docker/alerts.yml expect this job name.
        - { targetLabel: job, replacement: gossip-price }
        # Unlike its address, a pod's name stays the same when it restarts.
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
