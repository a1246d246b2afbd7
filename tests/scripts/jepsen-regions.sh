#!/usr/bin/env bash
# Moves ranges and changes placement policies on five real nodes in three distant regions, while whole regions fail.
set -euo pipefail
jepsen=$(dirname "$0")/../../tools/jepsen
out=$(mktemp -d)
nemeses=region,move,placement
if ! "$jepsen" run --workload append --nemesis $nemeses --nodes 5 --regions eu,us,ap --round-trip 60ms --jitter 20ms \
  --bandwidth 8 --time 12s --out "$out/run" >"$out/log" 2>&1; then
  cat "$out/log"
  echo "kept: $out"
  exit 1
fi
echo "= append in three regions under $nemeses: $(tail -n 1 "$out/log")"
rm -rf "$out"
