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
  {{- /* A version may contain a plus sign and be of any length, but a label may not. */}}
  helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end }}

{{/* Takes a list of the root context and the component's name. */}}
{{- define "gossip-price.podMetadata" -}}
{{- $selectorLabels := include "gossip-price.selectorLabels" . | fromYaml -}}
labels:
  {{- merge $selectorLabels ((first .).Values.podLabels | default dict) | toYaml | nindent 2 }}
{{- with (first .).Values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes a list of two maps. Each key of the second replaces that of the first, or removes it if its value is null. */}}
{{- define "gossip-price.override" -}}
{{- $result := first . }}
{{- range $key, $value := last . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $result $key }}
{{- else }}{{ $_ := set $result $key $value }}
{{- end }}
{{- end }}
{{- toYaml $result }}
{{- end }}

{{/* Signers prefer separate machines and zones. */}}
{{- define "gossip-price.signerAffinity" -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
    - weight: 100
      podAffinityTerm:
        topologyKey: {{ . }}
        labelSelector:
          matchLabels:
            {{- include "gossip-price.selectorLabels" (list $ "signer") | nindent 12 }}
    {{- end }}
{{- end }}

{{/* The settings that all pods share. Takes a list of the root context, the id of the image's user, and the default affinity. */}}
{{- define "gossip-price.podSpec" -}}
{{- $values := (first .).Values }}
{{- $userId := index . 1 }}
{{- $securityContext := dict "runAsNonRoot" true "runAsUser" $userId "runAsGroup" $userId "fsGroup" $userId }}
{{- $_ := set $securityContext "fsGroupChangePolicy" "OnRootMismatch" }}
{{- $_ := set $securityContext "seccompProfile" (dict "type" "RuntimeDefault") -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- include "gossip-price.override" (list $securityContext $values.podSecurityContext) | nindent 2 }}
{{- with include "gossip-price.override" (list (last .) $values.affinity) | fromYaml }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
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
{{- $tag := include "gossip-price.toText" .Values.image.tag }}
{{- if not (or $tag .Values.image.digest) }}
{{- fail "image.tag is empty: set image.tag or image.digest" }}
{{- end -}}
image: "{{ .Values.image.repository }}{{ with $tag }}:{{ . }}{{ end }}{{ with .Values.image.digest }}@{{ . }}{{ end }}"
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

{{/* Not empty if the signers write to a database outside the release. */}}
{{- define "gossip-price.usesExternalDatabase" -}}
{{- if or .Values.database.existingSecret (.Values.env).GP_DATABASEURL }}true{{ end -}}
{{- end }}

{{/*
Not empty if the release runs its own Postgres. After a switch to an external database, a Postgres that is running stays until it is
turned off: the signers that haven't been replaced yet still need it, and so does whoever copies its rows.
*/}}
{{- define "gossip-price.runsPostgres" -}}
{{- $enabled := .Values.postgres.enabled }}
{{- if not (include "gossip-price.usesExternalDatabase" .) }}
{{- if and (kindIs "bool" $enabled) (not $enabled) }}
{{- fail "postgres.enabled is false, but there is no other database: set database.existingSecret" }}
{{- end -}}
true
{{- else if kindIs "bool" $enabled }}
{{- if $enabled }}true{{ end }}
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-postgres" (include "gossip-price.fullname" .)) -}}
true
{{- end }}
{{- end }}
