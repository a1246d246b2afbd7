#!/usr/bin/env bash
# Five real nodes lose a quorum while the survivor is behind, and are recovered. No leased key may be left behind.
set -euo pipefail
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
if ! "$(dirname "$0")/../../tools/jepsen" run --workload lease --nemesis recovery --nodes 5 --time 12s --seed 1 \
  --out "$out/run" >"$out/log" 2>&1; then cat "$out/log"; exit 1; fi
grep -E '^[0-9]+ faults' "$out/log" | sed 's/^/= /'
