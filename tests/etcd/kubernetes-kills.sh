#!/usr/bin/env bash
# A Kubernetes control plane keeps working while the three nodes are killed and restarted one at a time.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
need_kubernetes
start_cluster

# A write that is in flight on a killed node has an unknown outcome with any store, and the checks cannot repeat their
# writes. A kill therefore waits for kubectl's current write. It does not wait for the control plane's own requests,
# and kubectl's next write runs into the election.
export KUBE_WRITE_LOCK=$directory/writes.lock
kill_nodes() {
  local node=1
  until [ -e finished ]; do
    sleep 2
    flock "$KUBE_WRITE_LOCK" "$kvctl" local kill $node
    echo $node >>killed
    sleep 2
    "$kvctl" local restart $node
    node=$((node % 3 + 1))
  done
}
kill_nodes >kills.out 2>&1 &
killer=$!

check_kubernetes
touch finished
wait $killer || { cat kills.out; fail "a node could not be killed or restarted"; }
[ "$(sort -u killed | wc -l)" -eq 3 ] || fail "not every node was killed"
echo "= $proof: $(wc -l <killed) kills"
