apiVersion: v2
name: flotilla
description: An active/active cluster of secure file-transfer servers
type: application
version: 0.11.0
appVersion: 0.11.0
# The image has no shell, so the pause before a stop needs the `sleep` action.
kubeVersion: ">=1.30.0-0"
