#!/usr/bin/env bash
# Kills the nodes of a real cluster under a compare-and-swap workload, and checks that the history is linearizable.
set -euo pipefail
out=$(mktemp -d)
if ! "$(dirname "$0")/../../tools/jepsen" run --workload cas --nemesis kill --time 15s --out "$out/run" >"$out/log" 2>&1; then
  cat "$out/log"
  echo "kept: $out"
  exit 1
fi
echo "= cas under kill: $(tail -n 1 "$out/log"), $(grep -E '^[0-9]+ faults' "$out/log")"
sed -n 's/^leader killed/= &/p' "$out/log"
rm -rf "$out"
