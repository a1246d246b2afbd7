#!/usr/bin/env bash
# Runs the lock and lease workloads on five nodes while data directories are cloned and rolled back.
set -euo pipefail
jepsen=$(dirname "$0")/../../tools/jepsen
out=$(mktemp -d)
for workload in lock lease; do
  if ! "$jepsen" run --workload $workload --nemesis clone,rollback --nodes 5 --time 10s --out "$out/$workload" >"$out/log" 2>&1; then
    cat "$out/log"
    echo "kept: $out"
    exit 1
  fi
  echo "= $workload under clone,rollback: $(tail -n 1 "$out/log")"
done
rm -rf "$out"
