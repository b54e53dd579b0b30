apiVersion: v2
name: coordfs
description: A cluster filesystem for locks, queues and cached values
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0" # the ordinals of a StatefulSet begin at 1
