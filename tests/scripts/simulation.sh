#!/usr/bin/env bash
# The cluster under faults: at least 500 seeds and twenty simulated hours, in two processes, one of them with all nodes on one machine. Then at least 100,000 commits across groups, and 1,000 hand-offs of ranges. Prints what each run did, and fails below these numbers.
cd "$(dirname "$0")/../.." || exit 1
log=$(mktemp -d)
trap 'rm -rf "$log"' EXIT
tools/simulate --help >/dev/null || exit 1
seeds=250 hours=20 commits=100000 hand_offs=1000
tools/simulate --runs $seeds --from 1 >"$log/1" 2>&1 & one=$!
tools/simulate --runs $seeds --from 1000001 --one-machine >"$log/2" 2>&1 & other=$!
failed=0
wait $one || failed=1
wait $other || failed=1
# Bank transfers by many clients give the most commits per CPU second. The runs with all workloads give the rest.
tools/simulate --workload cross-bank --clients 96 --seconds 15 --from 101 --runs 100 --commits 88000 >"$log/4" 2>&1 & one=$!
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
wait $one || failed=1
cat "$log"/*
cat "$log/1" "$log/2" | awk -v hours=$hours '/simulated hours/ { sum += $1 } END { if (sum < hours) { print sum " simulated hours, fewer than " hours; exit 1 } }' || failed=1
cat "$log"/* | awk -v least=$commits '/^[0-9]+ cross-group commits$/ { sum += $1 } END { print sum + 0 " cross-group commits in total; at least " least " are required"; exit sum < least }' || failed=1
cat "$log"/* | awk -v least=$hand_offs '/^[0-9]+ hand-offs committed$/ { sum += $1 } END { print sum + 0 " hand-offs in total; at least " least " are required"; exit sum < least }' || failed=1
exit $failed
