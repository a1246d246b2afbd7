#!/usr/bin/env bash
# An idle node must use less than 150 MB of memory, and an idle three-node cluster less than 450 MB.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
build_product
claim_cluster
trap '"$kvctl" local down --wipe --directory "$directory" >/dev/null; rm -rf "$directory"' EXIT
"$kvctl" local up --directory "$directory" --base-port "$base_port" >/dev/null
"$kvctl" put a 1 >/dev/null
total=0
for node in 1 2 3; do
  pid=$(pgrep -f "$directory/node-$node.json")
  # Take the median of nine samples, one after each get, so that a brief peak in memory does not count.
  resident=$(for _ in {1..9}; do "$kvctl" get a >/dev/null; awk '/^VmRSS:/ { print int($2 / 1000) }' "/proc/$pid/status"; done | sort -n | sed -n 5p)
  echo "node $node: $resident MB"
  [ "$resident" -lt 150 ] || exit 1
  total=$((total + resident))
done
echo "together: $total MB"
[ "$total" -lt 450 ]
