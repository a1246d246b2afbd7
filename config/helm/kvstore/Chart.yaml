apiVersion: v2
name: kvstore
description: A strongly consistent, sharded key-value database
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.30.0-0"
