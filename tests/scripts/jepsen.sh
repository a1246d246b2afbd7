#!/usr/bin/env bash
# The short form of tools/soak: runs each nemesis under a different workload. leader-kill.sh covers the kill nemesis.
set -euo pipefail
jepsen=$(dirname "$0")/../../tools/jepsen
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
run() {
  local workload=$1 nemesis=$2 log=$out/$1-$2.log
  if ! "$jepsen" run --workload "$workload" --nemesis "$nemesis" --time 12s --out "$out/$workload-$nemesis" "${@:3}" >"$log" 2>&1; then
    cat "$log"
    # The folder goes with this script; what is needed to look closer stays.
    kept=$(mktemp -d); cp -r "$out/$workload-$nemesis" "$kept"
    echo "kept: $kept"
    exit 1
  fi
  echo "= $workload under $nemesis: $(tail -n 1 "$log"), $(grep -E '^[0-9]+ faults' "$log")"
}
run register pause
run register partition
# With this budget and history, the nodes keep all but their newest keys in index pages.
run set clock,kill --set IndexMemoryMebibytes=1,HistoryRevisionsKept=100
run cas transfer
run etcd kill,pause,partition
if [ "$(id -u)" -eq 0 ]; then run counter power,disk; else echo "skipped power and disk: need root (loop devices)"; fi
