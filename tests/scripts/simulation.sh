#!/usr/bin/env bash
# Runs the simulator with every workload under faults, and fails if it has covered less than the numbers below.
# usage: tests/scripts/simulation.sh [long]    tools/soak simulation runs the long form
cd "$(dirname "$0")/../.." || exit 1
log=$(mktemp -d)
trap 'rm -rf "$log"' EXIT
tools/simulate --help >/dev/null || exit 1
if [ "${1:-}" = long ]; then seeds=250 hours=20 transfers=88000 metamorphic=1000; else seeds=50 hours=3 transfers=8000 metamorphic=20; fi
commits=$((transfers + 12000)) hand_offs=1000
tools/simulate --runs $seeds --from 1 >"$log/1" 2>&1 & one=$!
tools/simulate --runs $seeds --from 1000001 --one-machine >"$log/2" 2>&1 & other=$!
failed=0
wait $one || failed=1
wait $other || failed=1
# Bank transfers by many clients give the most commits per CPU second. The runs with all workloads give the rest.
tools/simulate --workload cross-bank --clients 96 --seconds 15 --from 101 --runs $((transfers / 800)) --commits $transfers >"$log/4" 2>&1 & one=$!
# Replicas move all the time, and disks are lost and replaced meanwhile.
tools/simulate --runs 30 --spare-nodes --workload counter --clients 2 >"$log/3" 2>&1 || failed=1
tools/simulate --workload cross --seconds 15 --runs 20 --commits 10000 >"$log/5" 2>&1 || failed=1
tools/simulate --workload cross --seconds 15 --from 51 --runs 10 --commits 2000 --spare-nodes >"$log/6" 2>&1 || failed=1
tools/simulate --move-ranges --seconds 20 --runs 20 >"$log/7" 2>&1 || failed=1
tools/simulate --move-ranges --workload cross --clients 28 --seconds 15 --from 21 --runs 5 >"$log/8" 2>&1 || failed=1
tools/simulate --move-ranges --workload watch --clients 6 --seconds 20 --from 41 --runs 3 >"$log/9" 2>&1 || failed=1
tools/simulate --move-ranges --workload late-requests --seconds 20 --from 61 --runs 5 >"$log/10" 2>&1 || failed=1
tools/simulate --workload watch-progress --clients 4 --seconds 15 --runs 5 >"$log/11" 2>&1 || failed=1
tools/simulate --move-ranges --workload keyspaces --clients 4 --seconds 15 --runs 5 >"$log/12" 2>&1 || failed=1
tools/simulate --regions --move-ranges --seconds 15 --from 81 --runs 4 >"$log/regions" 2>&1 || failed=1
tools/simulate metamorphic --runs $metamorphic >"$log/metamorphic" 2>&1 || failed=1
wait $one || failed=1
cat "$log"/*
cat "$log/1" "$log/2" | awk -v hours=$hours '/simulated hours/ { sum += $1 } END { if (sum < hours) { print sum " simulated hours, fewer than " hours; exit 1 } }' || failed=1
cat "$log"/* | awk -v least=$commits '/^[0-9]+ cross-group commits$/ { sum += $1 } END { print sum + 0 " cross-group commits in total; at least " least " are required"; exit sum < least }' || failed=1
cat "$log"/* | awk -v least=$hand_offs '/^[0-9]+ hand-offs committed$/ { sum += $1 } END { print sum + 0 " hand-offs in total; at least " least " are required"; exit sum < least }' || failed=1
exit $failed
