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
      # The alerts need this job, and name the instance.
      relabelings:
        - {action: replace, targetLabel: job, replacement: coordfs}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson $labels }}
{{- /* The servers of another release must not hide that these are gone. */}}
{{- $own := printf `absent(up{job="coordfs",namespace="%s",instance=~"%s-[0-9]"}` .Release.Namespace .Release.Name }}
spec: {{- .Files.Get "alerts.yml" | replace `absent(up{job="coordfs"}` $own | nindent 2 }}
{{- end }}
