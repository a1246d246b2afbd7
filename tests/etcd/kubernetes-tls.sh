#!/usr/bin/env bash
# A Kubernetes control plane connects with mutual TLS, as a user who may access only the keyspace etcd.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
need_kubernetes
start_cluster --secure
check_kubernetes
