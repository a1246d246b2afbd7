#!/usr/bin/env bash
# Starts the three nodes of docs/operating/three-nodes.md with the page's own commands, in a new network namespace. All
# must accept the shared configuration file, become ready, and raise their limit of open files.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
if [ -z "${KVSTORE_ALONE:-}" ]; then
  "${unshare[@]}" --net true 2>/dev/null || { echo "skipped three-nodes: no network namespace can be made here"; exit 0; }
  build_product
  KVSTORE_ALONE=1 exec "${unshare[@]}" --net bash "$0"
fi
unset KVSTORE_ALONE KVSTORE_SERVER
ip link set lo up
home=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$home"' EXIT
sed -n '/^```sh$/,/^```$/p; /^```$/q' "$root/docs/operating/three-nodes.md" | sed '/^```/d' >"$home/pasted"
[ -s "$home/pasted" ] || fail "docs/operating/three-nodes.md has no commands"
mkdir "$home/bin"
printf '#!/bin/sh\nexec "%s" "$@"\n' "$server" >"$home/bin/KvStore.Server"
printf '#!/bin/sh\nexec "%s" --timeout 60s "$@"\n' "$kvctl" >"$home/bin/kvctl"
chmod +x "$home"/bin/*
export HOME=$home PATH=$home/bin:$PATH
cd "$home"
# Lower the soft limit on open files. Each node must raise it to the hard limit.
ulimit -Sn 512
# shellcheck disable=SC1091
. ./pasted >log 2>&1
for node in 1 2 3; do
  until curl -sf http://127.0.0.1:731$node/readyz >/dev/null; do
    [ "$(jobs -rp | wc -l)" -eq 3 ] || { echo "a node has ended"; cat log node-*.log; exit 1; }
    read -rt 0.1 <> <(:) || true
  done
  [ -f "$home/kvstore-$node/IDENTITY" ] || fail "node $node keeps its data elsewhere"
done
export KVCTL_ENDPOINTS=127.0.0.1:7111
[ "$(kvctl put a 1)" = "revision 1" ]
[ "$(kvctl get a --quorum)" = 1 ]
for node in $(jobs -p); do
  awk '/^Max open files/ && $4 != $5 { print "a node may open " $4 " files and did not ask for " $5; exit 1 }' "/proc/$node/limits"
done
! grep -E "fail:|in the configuration" log node-*.log
