{{- if and (.Values.podMonitor).enabled (not .Values.clients.connect) }}
{{- $labels := merge (include "coordfs.labels" . | fromYaml) (.Values.podMonitor.labels | default dict) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "coordfs.server" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      authorization:
        credentials: {name: {{ .Values.podMonitor.tokenSecret | default (include "coordfs.metricsSecret" .) | quote }}, key: token}
      {{- with .Values.servers.tlsSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "coordfs.tlsName" $ }}
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
      {{- end }}
      # The alerts need this job, name the instance, and tell the clusters of one namespace apart by their release.
      relabelings:
        - {action: replace, targetLabel: job, replacement: coordfs}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        - {action: replace, targetLabel: release, replacement: {{ quote .Release.Name }}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson $labels }}
{{- /* Each release has these rules, for its own servers only. */}}
{{- $own := printf `job="coordfs",namespace="%s",instance=~"%s-[0-9]"` .Release.Namespace .Release.Name }}
{{- $rules := .Files.Get "alerts.yml" | replace `job=~"coordfs.*"` $own | replace "coordfs_problem{" (printf "coordfs_problem{%s," $own) }}
spec: {{- $rules | replace "_timestamp_seconds)" (printf "_timestamp_seconds{%s})" $own) | nindent 2 }}
{{- end }}
