#!/usr/bin/env bash
# Runs each workload of transactions across ranges on real processes. Together they cover kills, pauses, partitions and
# membership changes.
set -euo pipefail
jepsen=$(dirname "$0")/../../tools/jepsen
out=$(mktemp -d)
run() {
  local workload=$1 nemesis=$2 time=$3 log=$out/$1.log
  if ! "$jepsen" run --workload "$workload" --nemesis "$nemesis" --time "$time" --out "$out/$workload" >"$log" 2>&1; then
    cat "$log"
    echo "kept: $out"
    exit 1
  fi
  echo "= $workload under $nemesis: $(grep -m 1 '^Linearizable:' "$log")"
}
run cross-append kill,partition 8s
run cross-bank membership,kill 6s
run hot-keys kill,partition 5s
run write-skew pause 4s
run phantom partition 4s
run bank-restore kill 6s
run stream kill,partition 5s
run scheduler kill,pause 5s
rm -rf "$out"
