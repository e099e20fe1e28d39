{{/* The prefix of all names. It leaves room for "-bootstrap" within the 52 characters that a StatefulSet's name may have. */}}
{{- define "gossip-price.fullname" -}}
{{- $name := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- if gt (len $name) 42 -}}
{{- printf "%s-%s" (trunc 33 $name | trimSuffix "-") (sha256sum $name | trunc 8) -}}
{{- else -}}
{{- $name -}}
{{- end -}}
{{- end }}

{{/* Takes a list of the root context and the component's name. */}}
{{- define "gossip-price.selectorLabels" -}}
app.kubernetes.io/name: {{ (first .).Chart.Name }}
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The name and labels of a component's objects. Takes a list of the root context and the component's name. */}}
{{- define "gossip-price.metadata" -}}
{{- $root := first . -}}
name: {{ include "gossip-price.fullname" $root }}-{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "gossip-price.selectorLabels" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
  helm.sh/chart: {{ $root.Chart.Name }}-{{ $root.Chart.Version }}
{{- end }}

{{/* Takes a list of the root context and the component's name. */}}
{{- define "gossip-price.podMetadata" -}}
labels:
  {{- include "gossip-price.selectorLabels" . | nindent 2 }}
{{- with (first .).Values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The settings that all pods share. Takes a list of the root context and the id of the image's user. */}}
{{- define "gossip-price.podSpec" -}}
{{- $values := (first .).Values -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: {{ last . }}
  runAsGroup: {{ last . }}
  fsGroup: {{ last . }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $values $field }}
{{ $field }}:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{- define "gossip-price.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The settings of every container that runs the gossip-price image. */}}
{{- define "gossip-price.container" -}}
image: "{{ .Values.image.repository }}:{{ include "gossip-price.toText" .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "gossip-price.containerSecurity" . }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
{{- end }}

{{/* The settings that the containers of signers and the bootstrap node share. */}}
{{- define "gossip-price.nodeContainer" -}}
{{ include "gossip-price.container" . }}
ports:
  - { name: p2p, containerPort: 8000 }
  - { name: http, containerPort: 8080 }
startupProbe:
  httpGet: { path: /livez, port: http }
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 150
livenessProbe:
  httpGet: { path: /livez, port: http }
  timeoutSeconds: 5
  # Wait three minutes, because restarting a node that is only short of CPU makes matters worse.
  failureThreshold: 18
volumeMounts:
  - { name: data, mountPath: /data }
  {{- if .Values.join.existingSecret }}
  - { name: invitation, mountPath: /invitation, readOnly: true }
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* Takes a `persistence` value. */}}
{{- define "gossip-price.volumeClaim" -}}
- metadata: { name: data }
  spec:
    accessModes: [ReadWriteOnce]
    resources:
      requests: { storage: {{ .size | quote }} }
    {{- with .storageClass }}
    storageClassName: {{ quote . }}
    {{- end }}
{{- end }}

{{/* Not empty if the release runs its own Postgres. */}}
{{- define "gossip-price.runsPostgres" -}}
{{- if not (or .Values.database.existingSecret (.Values.env).GP_DATABASEURL) }}true{{ end -}}
{{- end }}
