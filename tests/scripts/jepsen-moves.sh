#!/usr/bin/env bash
# Splits, moves and merges ranges on five real nodes while they are drained, replaced, killed and partitioned.
# Balancing is on, so the cluster also adds groups.
set -euo pipefail
jepsen=$(dirname "$0")/../../tools/jepsen
out=$(mktemp -d)
for workload in register bank append watch lock; do
  if ! "$jepsen" run --workload $workload --nemesis move,membership,kill,partition --nodes 5 --time 9s \
    --out "$out/$workload" >"$out/log" 2>&1; then
    cat "$out/log"
    echo "kept: $out"
    exit 1
  fi
  echo "= $workload under move,membership,kill,partition: $(tail -n 1 "$out/log")"
done
rm -rf "$out"
