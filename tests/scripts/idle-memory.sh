#!/usr/bin/env bash
# An idle node must use less than 150 MB of memory, and an idle three-node cluster less than 450 MB. That cluster
# must take at most 100 MB of disk, and each further idle group at most 3 MiB of memory and little heap.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
build_product
claim_cluster
trap '"$kvctl" local down --wipe --directory "$directory" >/dev/null; rm -rf "$directory"' EXIT
"$kvctl" local up --directory "$directory" --base-port "$base_port" >/dev/null
"$kvctl" put a 1 >/dev/null

# resident_of NODE: prints the median of nine samples, one after each get, so that a brief peak in memory does not count.
resident_of() {
  local pid
  pid=$(pgrep -f "$directory/node-$1.json")
  for _ in {1..9}; do "$kvctl" get a >/dev/null; awk '/^VmRSS:/ { print int($2 / 1000) }' "/proc/$pid/status"; done | sort -n | sed -n 5p
}

total=0
for node in 1 2 3; do
  resident=$(resident_of $node)
  echo "node $node: $resident MB"
  [ "$resident" -lt 150 ] || exit 1
  total=$((total + resident))
done
echo "together: $total MB"
[ "$total" -lt 450 ]

disk=$(du -s --block-size=MB "$directory" | cut -f1)
echo "disk: $disk"
[ "${disk%MB}" -le 100 ]

groups=20 before=$(resident_of 1)
for number in $(seq $groups); do "$kvctl" keyspace create "etcd$number" --etcd --timeout 60s >/dev/null; done
growth=$(($(resident_of 1) - before))
echo "$groups etcd keyspaces: $growth MB more on node 1"
[ "$growth" -le $((3 * groups)) ]

# Arrays that were never written are not resident, but they count against the heap limit. The garbage collector enforces
# this limit of 192 MiB exactly, so a node whose groups keep 8 MiB of the heap each cannot start.
DOTNET_GCHeapHardLimit=0xC000000 "$kvctl" local restart 1 --directory "$directory" >/dev/null
echo "node 1 restarts with a heap of 192 MiB"
