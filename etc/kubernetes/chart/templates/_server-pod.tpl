{{- define "coordfs.serverPod" -}}
{{- $metrics := include "coordfs.metricsSecret" . }}
{{- $tls := .Values.servers.tlsSecret }}
{{- $args := .Values.servers.options | default list }}
{{- if $tls }}
{{- $args = concat (list "--http-cert=/etc/coordfs-tls/tls.crt" "--http-key=/etc/coordfs-tls/tls.key") $args }}
{{- end -}}
metadata:
  labels: {{ merge (include "coordfs.server" . | fromYaml) (.Values.servers.podLabels | default dict) | toJson }}
  annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "coordd") (.Values.servers.podAnnotations | default dict) | toJson }}
spec:
  {{- include "coordfs.placement" .Values.servers | nindent 2 }}
  imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
  serviceAccountName: {{ .Release.Name }}
  enableServiceLinks: false
  {{- if .Values.servers.affinity }}
  affinity: {{ toJson .Values.servers.affinity }}
  {{- else }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector:
              matchLabels: {{- include "coordfs.server" $ | nindent 16 }}
        {{- end }}
  {{- end }}
  {{- include "coordfs.podSecurity" . | nindent 2 }}
  {{- if or $metrics (not .Values.existingSecret) }}
  # Makes the Secrets that are missing. The kubelet refreshes the volumes when this container ends, and not a minute later.
  initContainers:
    - name: secret
      {{- include "coordfs.image" . | nindent 6 }}
      command:
        - sh
        - -ec
        - |
          {{- if not .Values.existingSecret }}
          [ -e /etc/coordfs/secret ] || printf 'secret\nhttp-token\n' | sh /etc/coordfs-chart/secret.sh {{ .Release.Name }}
          {{- end }}
          {{- if $metrics }}
          [ -e /etc/coordfs-metrics/token ] || echo token | sh /etc/coordfs-chart/secret.sh {{ $metrics }}
          {{- end }}
      resources: {{ toJson .Values.servers.resources }}
      {{- include "coordfs.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - {name: secret, mountPath: /etc/coordfs}
        - {name: chart, mountPath: /etc/coordfs-chart}
        {{- if $metrics }}
        - {name: metrics, mountPath: /etc/coordfs-metrics}
        {{- end }}
  {{- end }}
  containers:
    - name: coordd
      {{- include "coordfs.image" . | nindent 6 }}
      command: [sh, /etc/coordfs-chart/server.sh]
      args: {{ toJson $args }}
      env:
        - name: SERVERS
          valueFrom:
            configMapKeyRef: {name: {{ .Release.Name }}, key: servers}
        - name: RESTORE
          valueFrom:
            configMapKeyRef: {name: {{ .Release.Name }}, key: restore, optional: true}
        - {name: TMPDIR, value: /var/lib/coordfs} # for `coordctl backup -`: all else is read-only
        {{- if $metrics }}
        - {name: METRICS_TOKEN, value: /etc/coordfs-metrics/token}
        {{- end }}
      ports:
        - {name: peers, containerPort: 7101}
        - {name: http, containerPort: 8081}
      # A start may read a long log, or wait for the other servers.
      startupProbe:
        httpGet: {path: /livez, port: http}
        periodSeconds: 1
        failureThreshold: 1800
      livenessProbe:
        httpGet: {path: /livez, port: http}
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: http}
        periodSeconds: 1
        timeoutSeconds: 3
        failureThreshold: 1
      resources: {{ toJson .Values.servers.resources }}
      {{- include "coordfs.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/coordfs}
        - {name: secret, mountPath: /etc/coordfs}
        - {name: token, mountPath: /etc/coordfs-clients}
        - {name: chart, mountPath: /etc/coordfs-chart}
        {{- if $metrics }}
        - {name: metrics, mountPath: /etc/coordfs-metrics}
        {{- end }}
        {{- if $tls }}
        - {name: tls, mountPath: /etc/coordfs-tls}
        {{- end }}
        {{- range .Values.servers.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: secret
      secret: {secretName: {{ .Values.existingSecret | default .Release.Name }}, defaultMode: 0440, optional: {{ not .Values.existingSecret }}}
    - name: token
      secret: {secretName: {{ .Release.Name }}-token, defaultMode: 0440, optional: true}
    - name: chart
      configMap: {name: {{ .Release.Name }}}
    {{- if $metrics }}
    - name: metrics
      secret: {secretName: {{ $metrics }}, defaultMode: 0440, optional: true}
    {{- end }}
    {{- if $tls }}
    - name: tls
      secret: {secretName: {{ quote $tls }}, defaultMode: 0440}
    {{- end }}
    {{- range .Values.servers.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
