#!/usr/bin/env bash
# A Kubernetes control plane keeps working while the three nodes are killed and restarted one at a time.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
need_kubernetes
start_cluster

# In any store, a write that is in flight on a killed node has an unknown outcome, and the Kubernetes checks cannot
# retry their writes. Each kill therefore takes this file lock, which kubectl holds while it writes. The control plane's
# own requests can still be interrupted, and kubectl's next write arrives during the leader election.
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
