# The "restricted" level of Pod Security forbids a hostPath in a pod, but allows a claim for one. The volume is the
# directory above the tree: a bind mount of the tree itself would stay dead after a new mount.
#
# Helm deletes neither: a claim that pods use would stay Terminating, and then no new pod could start. So an upgrade must not
# seem to take a claim away. The DaemonSet has the list of the former ones.
{{- $former := dig "metadata" "annotations" "coordfs/claims" "" (lookup "apps/v1" "DaemonSet" .Release.Namespace (print .Release.Name "-client")) }}
{{- range $claim := splitList "," $former | compact }}
{{- if not (has $claim (include "coordfs.claims" $ | splitList ",")) }}
{{- with (lookup "v1" "PersistentVolumeClaim" (dir $claim) (base $claim)).metadata }}
{{- if not .deletionTimestamp }}
{{- fail (printf "the namespace %s would keep the tree. First run 'kubectl -n %s delete pvc/%s pv/%s.%s.%s'" .namespace .namespace .name $.Release.Namespace $.Release.Name .namespace) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- range $namespace := .Values.claims }}
{{- $volume := printf "%s.%s.%s" $.Release.Namespace $.Release.Name $namespace }}
{{- if eq (dig "status" "phase" "" (lookup "v1" "PersistentVolume" "" $volume)) "Released" }}
---
# The claim was deleted, as with its namespace, and a released volume binds to no other. Helm deletes the volume to make room
# for this hook, which no claim can match. It then deletes the hook, and makes the volume below anew.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ $volume }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}
spec:
  accessModes: [ReadOnlyMany]
  capacity: {storage: 1Mi}
  claimRef: {namespace: {{ quote $.Release.Namespace }}, name: "-"}
  hostPath: {path: /dev/null}
{{- end }}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ $volume }}
  labels: {{- include "coordfs.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadOnlyMany]
  capacity: {storage: 1Mi} # required, and without meaning
  storageClassName: ""
  claimRef: {namespace: {{ quote $namespace }}, name: {{ include "coordfs.claim" $ | quote }}}
  hostPath: {path: {{ include "coordfs.sharedPath" $ | quote }}, type: DirectoryOrCreate}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "coordfs.claim" $ | quote }}
  namespace: {{ quote $namespace }}
  labels: {{- include "coordfs.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadOnlyMany]
  storageClassName: ""
  volumeName: {{ $volume }}
  resources:
    requests: {storage: 1Mi}
{{- end }}
