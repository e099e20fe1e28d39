{{- $name := include "gossip-price.fullname" . }}
{{- $component := list . "keys" -}}
# The Secret with the keys is not part of the release, because a forced upgrade would replace it. See files/provision.mts.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
data:
  # This is not part of the pod template, so that adding a signer doesn't restart the others.
  signer-count: {{ empty .Values.join.existingSecret | ternary .Values.signers 0 | quote }}
  provision.mts: |
    {{- .Files.Get "files/provision.mts" | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
rules:
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [{{ $name }}-keys]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "gossip-price.metadata" $component | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-keys }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-keys, namespace: {{ .Release.Namespace | quote }} }
