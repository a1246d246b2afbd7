#!/usr/bin/env bash
# Runs the simulator with every workload under faults. The fixed seeds must reach the coverage counts at the end of
# this file. Further seeds derive from the commit, so that each commit explores new schedules.
# usage: tests/scripts/simulation.sh [long]    tools/soak simulation runs the long form, with 24 times the seeds
cd "$(dirname "$0")/../.." || exit 1
. tools/lib.sh
log=$(mktemp)
trap 'rm -f "$log"' EXIT
factor=1 failed=0 runs=() further_runs=() seed=$(commit_seed)
[ "${KV_TEST_SIZE:-}" != full ] || factor=3
[ "${1:-}" != long ] || factor=24

# simulate RUNS OPTION...: adds a simulation to the batch that runs below. Every third one also gets a seed from the
# commit, and at the larger sizes all do.
simulate() {
  runs+=("--runs $(($1 * factor)) ${*:2}")
  if ((factor > 1 || (seed + ${#runs[@]}) % 3 == 0)); then
    further_runs+=("--runs $(((factor + 2) / 3)) --from $((seed + 100 * ${#runs[@]}))$(sed -E 's/ --from [0-9]+//' <<<" ${*:2}")")
  fi
}

# run_batch RUN...: a simulator uses one core, so the larger sizes run three. Each prints its output in one piece.
run_batch() {
  local count=$((factor == 1 ? 1 : 3)) share pid pids=() code=0
  for share in $(seq $count); do
    (
      output=$(printf '%s\n' "$@" | sed -n "$share~${count}p" | tools/simulate --batch 2>&1)
      status=$?
      cat <<<"$output"
      exit $status
    ) &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || code=1; done
  return $code
}

# require AMOUNT PATTERN NAME: sums the first numbers of the log lines that match the pattern, and fails if the sum is
# below AMOUNT times the size factor.
require() {
  awk -v amount="$1" -v factor=$factor -v pattern="$2" -v name="$3" \
    '$0 ~ pattern { sum += $1 } END { least = amount * factor; print "= " sum + 0 " " name "; at least " least " are required"; exit sum < least }' "$log" || failed=1
}

simulate 3 --from 1
simulate 2 --from 1000001 --one-machine
# Bank transfers by many clients give the most commits per CPU second.
simulate 1 --from 101 --seconds 10 --workload cross-bank --clients 96
# Replicas move all the time, and disks are lost and replaced meanwhile.
simulate 2 --spare-nodes --workload counter --clients 2
simulate 1 --seconds 15 --workload cross
simulate 1 --from 51 --seconds 15 --workload cross --spare-nodes
simulate 4 --move-ranges --seconds 20
simulate 1 --move-ranges --from 21 --seconds 15 --workload cross --clients 28
simulate 1 --move-ranges --from 41 --seconds 20 --workload watch --clients 6
simulate 1 --move-ranges --from 61 --seconds 20 --workload late-requests
simulate 1 --move-ranges --seconds 20 --workload idempotency-keys
simulate 1 --move-ranges --seconds 20 --workload large-results
simulate 2 --move-ranges --seconds 15 --workload keyspaces --clients 4
simulate 1 --move-ranges --seconds 15 --workload load --clients 4
simulate 2 --seconds 20 --workload reclaim --clients 4
simulate 1 --move-ranges --paged-index --from 11 --seconds 15 --workload reclaim --clients 4
simulate 2 --seconds 15 --workload compression --clients 4 --faults crash-at-disk-operation,bit-flip,disk-full
simulate 1 --from 11 --seconds 15 --workload compression,reclaim --clients 4
simulate 2 --seconds 15 --workload etcd --clients 4
simulate 2 --seconds 20 --workload lease --faults cut-between-leaders
simulate 1 --seconds 15 --workload watch-progress --clients 4
simulate 1 --move-ranges --seconds 15 --workload standby --clients 2
simulate 1 --move-ranges --seconds 15 --workload standby-indexes --clients 1
simulate 2 --move-ranges --seconds 10 --faults memory,kill
simulate 1 --forward --move-ranges --seconds 15 --workload register,counter
simulate 2 --paged-index --from 201 --seconds 40
simulate 2 --paged-index --move-ranges --from 211 --seconds 15
simulate 2 --encryption --from 301 --seconds 30 --clients 4
simulate 1 --encryption --paged-index --from 311 --seconds 15 --workload compression --clients 4 --faults power,crash-at-disk-operation,damage,bit-flip
simulate 3 --mixed-settings --from 401 --seconds 20 --clients 4
simulate 1 --mixed-settings --move-ranges --from 411 --seconds 15 --workload cross-bank
simulate 2 --regions --move-ranges --from 81 --seconds 15
simulate 2 --policies --from 91 --seconds 15 --clients 4
simulate 1 --regions --move-ranges --from 1 --seconds 8 --workload cross
simulate 1 --upgrade --seconds 15 --workload updates
simulate 1 --upgrade --move-ranges --from 3 --seconds 15 --workload updates
simulate 1 --seconds 15 --workload indexes
simulate 1 --upgrade --move-ranges --from 2 --seconds 20 --workload indexes
simulate 1 --upgrade --move-ranges --from 3 --seconds 15 --workload cross-bank
if ((factor > 1)); then
  simulate 4 --from 2001
  simulate 5 --from 1002001 --one-machine
  simulate 1 --from 2101 --seconds 15 --workload cross-bank --clients 96
  simulate 2 --from 2001 --spare-nodes --workload counter --clients 2
  simulate 1 --from 2001 --seconds 15 --workload cross
fi
run_batch "${runs[@]}" >>"$log" || failed=1
run_batch "${further_runs[@]}" || failed=1
# Only the long form runs the metamorphic test without --updates, because KvStore.Simulation.Tests covers its first
# seeds.
[ "${1:-}" != long ] || tools/simulate metamorphic --runs 1000 >>"$log" 2>&1 || failed=1
tools/simulate metamorphic --updates --runs $((factor == 1 ? 1 : 8 * factor)) >>"$log" 2>&1 || failed=1
cat "$log"
hours=0.4 commits=1000
((factor == 1)) || hours=0.7 commits=2400
require $hours '^[0-9.]+ simulated hours' 'simulated hours'
require $commits '^[0-9]+ cross-group commits$' 'cross-group commits'
require 100 '^[0-9]+ ordered transactions$' 'ordered transactions'
require 100 '^[0-9]+ parallel transactions$' 'parallel transactions'
require 200 '^[0-9]+ hand-offs committed$' 'hand-offs'
require 100 '^[0-9]+ calls forwarded in frames$' 'calls forwarded in frames'
require 30 '^[0-9]+ sales by atomic updates$' 'sales by atomic updates'
require 50 '^[0-9]+ index queries compared' 'index queries'
require 30 '^[0-9]+ compressed log files recovered$' 'compressed log files recovered'
require 5 '^[0-9]+ rewrites completed$' 'key changes completed'
exit $failed
