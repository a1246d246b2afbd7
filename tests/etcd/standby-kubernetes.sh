#!/usr/bin/env bash
# A Kubernetes control plane passes the checks of kubernetes.sh, and then survives a switchover to a standby.
# quick: the same run
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
[ $mode != install ] || install_debian socat
need_kubernetes
command -v socat >/dev/null || missing socat
start_cluster
trap 'status=$?; set +e; [ ! -d standby ] || "$kvctl" local down --wipe --directory standby >standby.out 2>&1
  (exit $status); stop_cluster' EXIT
export kvctl base_port
KUBE_MORE=$root/tests/etcd/kubernetes/switchover.sh check_kubernetes
