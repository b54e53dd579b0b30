{{- $name := .Release.Name }}
{{- $servers := .Values.clients.connect | default (list (print $name "-1") (print $name "-2") (print $name "-3")) }}
{{- if and .Values.clients.connect (not .Values.clients.tokenSecret) }}
{{- fail "clients.connect needs clients.tokenSecret: the name of a Secret whose key 'token' has a client token" }}
{{- end }}
{{- if and .Values.clients.connect (.Values.backup | default dict).claim }}
{{- fail "a release with clients.connect has no servers to back up: set backup.claim in the servers' release" }}
{{- end }}
{{- if and .Values.clients.connect (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- fail (printf "clients.connect would delete the servers of %s: install the clients under another name" $name) }}
{{- end -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-client
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "coordfs.client" . | nindent 4 }}
  annotations: {coordfs/claims: {{ include "coordfs.claims" . | quote }}}
spec:
  # The new pod starts beside the old one, and takes its mount over.
  updateStrategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "coordfs.client" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "coordfs.client" . | fromYaml) (.Values.clients.podLabels | default dict) | toJson }}
      {{- with .Values.clients.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- with .Values.clients.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- include "coordfs.placement" .Values.clients | nindent 6 }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60 # a clean stop can take a TTL longer
      hostPID: true # to signal the holders of lost locks, and to see how workers end
      securityContext: {runAsUser: 0, runAsGroup: 0}
      containers:
        # There is no liveness probe: the supervisor replaces a coordd that hangs, and keeps the locks.
        - name: coordd
          {{- include "coordfs.image" . | nindent 10 }}
          # Reports call a client by its host name. The name of a node may be too long for one.
          command: [sh, -c, 'hostname "`printf %.63s "$NODE"`"; exec coordd "$@"', sh]
          args:
            - --supervise
            - --take-over
            - --dir=/var/lib/coordfs/node
            - {{ print "--connect=" (join "," $servers) | quote }}
            - --client-token=/etc/coordfs/token
            - --mount=/coord/tree
            - --socket=/coord/tree.sock
            - --http=127.0.0.1:8081
            - --ttl=30s # locks must outlast the start of a server's pod, while another server is down
            {{- range .Values.clients.options }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          # A pod that has had a session stays ready. Kubernetes deletes an old pod that is not ready at once, although it may have
          # the locks, or stand by for a successor that a second rollout deletes.
          # The probe asks at the pod's own port: the old pod would answer at the socket.
          startupProbe:
            exec:
              command: [curl, -fsS, --noproxy, "*", "http://127.0.0.1:8081/readyz"]
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1000000000 # never: a restart brings no server back
          resources: {{ toJson .Values.clients.resources }}
          securityContext: {privileged: true} # which Bidirectional demands
          volumeMounts:
            - {name: shared, mountPath: /coord, mountPropagation: Bidirectional}
            - {name: data, mountPath: /var/lib/coordfs}
            - {name: journal, mountPath: /dev/shm}
            - {name: token, mountPath: /etc/coordfs}
            {{- range .Values.clients.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        # Signals the holders of locks if all processes of the first container are killed at once.
        - name: stand-by
          {{- include "coordfs.image" . | nindent 10 }}
          command: [coordd, --stand-by, /var/lib/coordfs/node]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          securityContext: {privileged: true} # AppArmor would stop signals to other containers
          volumeMounts:
            - {name: data, mountPath: /var/lib/coordfs}
            - {name: journal, mountPath: /dev/shm}
      volumes:
        - name: shared
          hostPath: {path: {{ include "coordfs.sharedPath" . | quote }}, type: DirectoryOrCreate}
        - name: data
          hostPath: {path: {{ include "coordfs.dataPath" . | quote }}, type: DirectoryOrCreate}
        - name: journal
          hostPath: {path: /dev/shm, type: Directory}
        - name: token # the pod waits until this key is there
          secret:
            secretName: {{ .Values.clients.tokenSecret | default (print $name "-token") | quote }}
            defaultMode: 0400
            items: [{key: token, path: token}]
        {{- range .Values.clients.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
