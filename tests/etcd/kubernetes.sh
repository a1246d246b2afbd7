#!/usr/bin/env bash
# A Kubernetes control plane stores its state in three nodes, in plain text.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
need_kubernetes
start_cluster
check_kubernetes
