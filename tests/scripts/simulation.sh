#!/usr/bin/env bash
# Makes the runs of the simulator and the metamorphic test that gate.txt lists.
# usage: tests/scripts/simulation.sh                 the fixed seeds of CI
#        tests/scripts/simulation.sh search          three times as many new seeds, the large cluster, and coverage counts
#        tests/scripts/simulation.sh long [FACTOR]   the same with 48 times as many seeds, or FACTOR times
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
. tools/lib.sh
case ${1:-} in
  "") factor=1 offset=0 ;;
  search) factor=3 offset=$(search_seed) ;;
  long) factor=${2:-48} offset=$(search_seed) ;;
  *) echo "usage: tests/scripts/simulation.sh [search | long [FACTOR]]" >&2; exit 64 ;;
esac
[ $# -eq 0 ] || echo "= KV_SEED=$offset repeats this search"
log=$(mktemp)
trap 'rm -f "$log"' EXIT
failed=0

# runs: prints the command lines of gate.txt. Single Raft groups accept only seeds below 2^30.
runs() {
  local count from arguments
  grep '^[0-9]' tests/KvStore.Simulation/gate.txt | while read -r count from arguments; do
    echo "$arguments --runs $((count * factor)) --from $((from + offset % 1000000000))"
  done
}

fail() { echo "FAILED: $1"; failed=1; }

# require AMOUNT NAME: sums the numbers that precede NAME in the log, and fails if the sum is below AMOUNT for every two
# seeds of a line. The usual sums are at least twice as high, so that no new seed fails by chance.
require() {
  awk -v amount="$1" -v factor="$factor" -v name="$2" '$0 ~ "^[0-9.]+ " name { sum += $1 }
    END { least = amount * factor / 2; print sum + 0 " " name "; at least " least " are required"; exit sum < least }' "$log" ||
    fail "the runs have reached too few $2."
}

# This seed of the metamorphic test has a keyspace with its own locks, and an index with a folded and required field.
tenants_seed=15
repeated="failover --seed 4
--seed $tenants_seed --trace"

runs | grep -v '^metamorphic' | tools/simulate --batch 2>&1 | tee "$log" || failed=1
{ runs | sed -n 's/^metamorphic //p'; [ $# -gt 0 ] || echo "$repeated"; } | tools/simulate metamorphic --batch 2>&1 |
  tee -a "$log" | grep -vE '^(Undisturbed|Disturbed) ' || failed=1

if [ $# -eq 0 ]; then
  again=$(tools/simulate metamorphic --batch <<<"$repeated") || failed=1
  [[ $(<"$log") = *"$again" ]] || fail "these runs of the metamorphic test differ in a second process: $repeated"

  # The two runs of a metamorphic seed would also agree if a command always failed.
  grep -A 2 '^tools/simulate metamorphic --runs' "$log" | grep -x 'never succeeded: none' ||
    fail "a command or a disturbance of the metamorphic test has never succeeded."
  for name in AcquireTenantLock PutLogin QueryLogins 'RestoreFrom\w+'; do
    grep -qE "^succeeded: .*$name [1-9]" <<<"$again" || fail "$name has never succeeded in seed $tenants_seed."
  done
else
  tools/simulate --large-cluster || failed=1
  require 0.4 'simulated hours'
  require 1000 'cross-group commits'
  require 100 'ordered transactions'
  require 100 'parallel transactions'
  require 200 'hand-offs committed'
  require 100 'calls forwarded in frames'
  require 100 'frames relayed'
  require 30 'sales by atomic updates'
  require 50 'index queries compared'
  require 30 'compressed log files recovered'
  require 5 'rewrites completed'
fi
exit $failed
