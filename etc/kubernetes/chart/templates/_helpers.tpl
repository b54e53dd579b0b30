{{- define "coordfs.labels" -}}
app.kubernetes.io/name: coordfs
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "coordfs.server" -}}
{{ include "coordfs.labels" . }}
app.kubernetes.io/component: server
{{- end }}

{{- define "coordfs.client" -}}
{{ include "coordfs.labels" . }}
app.kubernetes.io/component: client
{{- end }}

{{- define "coordfs.backup" -}}
{{ include "coordfs.labels" . }}
app.kubernetes.io/component: backup
{{- end }}

{{- define "coordfs.image" -}}
{{- $image := .Values.image | default dict }}
{{- if kindIs "map" $image }}
{{- $digest := empty $image.digest | ternary "" (print "@" $image.digest) }}
{{- $image = printf "%s:%s%s" ($image.repository | default "coordfs-node") ($image.tag | default .Chart.AppVersion | toString) $digest }}
{{- end -}}
image: {{ quote $image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
{{- end }}

{{/* Takes .Values.servers or .Values.clients. */}}
{{- define "coordfs.placement" -}}
nodeSelector: {{ toJson .nodeSelector }}
tolerations: {{ toJson .tolerations }}
priorityClassName: {{ .priorityClassName | quote }}
{{- end }}

{{- define "coordfs.podSecurity" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 900
  runAsGroup: 900
  fsGroup: 900
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "coordfs.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "coordfs.claim" -}}
{{ .Values.claimName | default .Release.Name }}
{{- end }}

{{/* The claims of this release, as NAMESPACE/NAME with commas. */}}
{{- define "coordfs.claims" -}}
{{- range $i, $namespace := .Values.claims }}{{ if $i }},{{ end }}{{ $namespace }}/{{ include "coordfs.claim" $ }}{{ end }}
{{- end }}

{{/* The name for which the certificate in servers.tlsSecret is valid. */}}
{{- define "coordfs.tlsName" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The Secret in which the servers make a token for Prometheus; empty: they make none. */}}
{{- define "coordfs.metricsSecret" -}}
{{- if and (.Values.podMonitor).enabled (not .Values.podMonitor.tokenSecret) }}{{ .Release.Name }}-metrics{{ end }}
{{- end }}

{{- define "coordfs.sharedPath" -}}
{{ .Values.clients.sharedPath | default (printf "/run/%s.%s" .Release.Namespace .Release.Name) }}
{{- end }}

{{- define "coordfs.dataPath" -}}
{{ .Values.clients.dataPath | default (printf "/var/lib/%s.%s" .Release.Namespace .Release.Name) }}
{{- end }}
