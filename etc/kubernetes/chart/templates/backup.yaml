{{- /* The defaults are repeated here, because --reuse-values leaves out those that the former chart lacked. */}}
{{- $backup := .Values.backup | default dict }}
{{- if $backup.claim }}
{{- $urls := list }}
{{- range list 1 2 3 }}
{{- $urls = printf "%s://%s-%d:8081" (empty $backup.ca | ternary "http" "https") $.Release.Name . | append $urls }}
{{- end }}
{{- if .Values.servers.tlsSecret }}
{{- $urls = list (printf "https://%s:8081" (include "coordfs.tlsName" .)) }}
{{- end -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "coordfs.backup" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | default "30 2 * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{- include "coordfs.backup" . | nindent 8 }}
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: {{ $backup.deadlineSeconds | default 3600 | int }}
      template:
        metadata:
          labels: {{- include "coordfs.backup" . | nindent 12 }}
        spec:
          {{- include "coordfs.placement" .Values.servers | nindent 10 }}
          {{- include "coordfs.podSecurity" . | nindent 10 }}
          imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
          restartPolicy: Never # the pod of a failure stays, with its log
          automountServiceAccountToken: false
          enableServiceLinks: false
          containers:
            - name: backup
              {{- include "coordfs.image" . | nindent 14 }}
              {{- include "coordfs.containerSecurity" . | nindent 14 }}
              command: [sh, /etc/coordfs-chart/backup.sh, {{ quote .Release.Name }}]
              env:
                - {name: COORDFS_URL, value: {{ join "," $urls | quote }}}
                {{- if .Values.servers.tlsSecret }}
                - {name: CA, valueFrom: {secretKeyRef: {name: {{ quote .Values.servers.tlsSecret }}, key: ca.crt}}}
                {{- else }}
                - {name: CA, value: {{ $backup.ca | default "" | quote }}}
                {{- end }}
                - {name: KEEP, value: {{ $backup.keep | default 30 | int | quote }}}
              resources: {{ $backup.resources | default dict | toJson }}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: token, mountPath: /etc/coordfs}
                - {name: chart, mountPath: /etc/coordfs-chart}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote $backup.claim }}}
            - name: token
              secret:
                secretName: {{ .Values.existingSecret | default .Release.Name }}
                defaultMode: 0440
                items: [{key: http-token, path: http-token}]
            - name: chart
              configMap: {name: {{ .Release.Name }}}
            - name: tmp
              emptyDir: {medium: Memory}
{{- end }}
