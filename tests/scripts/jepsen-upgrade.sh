#!/usr/bin/env bash
# A cluster of the previous release is upgraded node by node under load, faults and range moves, and its history is checked.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
has_commit "$previous_release" || { echo "skipped the upgrade: this clone lacks the commit of $previous_release"; exit 0; }
build_release "$previous_release"
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
if ! "$root/tools/jepsen" run --workload cross-append --nemesis kill,move --upgrade-from "$release_server" \
  --time 10s --seed 1 --out "$out/run" >"$out/log" 2>&1; then cat "$out/log"; exit 1; fi
grep -E '^[0-9]+ faults' "$out/log" | sed 's/^/= /'
