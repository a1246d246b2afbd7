#!/usr/bin/env bash
# Tests real nodes that fall behind the retained log, fill their disk, cannot read their records, and lose their quorum
# and their replicas.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
if [ -z "${KVSTORE_ALONE:-}" ]; then
  "${unshare[@]}" --net --mount true 2>/dev/null || { echo "skipped troubled nodes: no namespaces can be made here"; exit 0; }
  command -v curl >/dev/null || { echo "skipped troubled nodes: curl is missing"; exit 0; }
  build_product
  KVSTORE_ALONE=1 exec "${unshare[@]}" --net --mount bash "$0"
fi
unset KVSTORE_ALONE
ip link set lo up
home=$(mktemp -d)
cd "$home"
third=.kvstore/node-3
trap 'kill $(jobs -p) 2>/dev/null || true; "$kvctl" local down >/dev/null 2>&1; umount $third || true; rm -rf "$home"' EXIT
diagnose() { tail -n 12 out .kvstore/node-*/log; }
run() { "$kvctl" "$@" >out 2>&1 || fail "kvctl $*: exit code $?"; }

export KVSTORE_WalTargetMebibytes=64 KVSTORE_WalSegmentMebibytes=4 KVSTORE_DiskReserveMebibytes=32 KVSTORE_RecordMemoryMebibytes=32
# Disable the background scrubber, which would repair the stores that are truncated below before a read finds the
# corruption.
export KVSTORE_ScrubIntervalSeconds=0
# Disable balancing, which could add a group when the fourth node joins. The check of the number of log lines below
# assumes five groups.
export KVSTORE_BalanceNewCluster=false
run local up
run put a 1
run local kill 3
cp -a $third copy
mount -t tmpfs -o size=2g kvstore $third
cp -a copy/. $third

run bench put "${every_range[@]}" --value-bytes 4096 --keys 40000 --operations 40000
log=$(du -cm --apparent-size .kvstore/node-1/wal/*.wal | tail -n 1 | cut -f 1)
[ "$log" -le 64 ] || fail "the log takes $log MiB after 160 were written"
"$kvctl" bench put "${every_range[@]}" --callers 4 --rate 500 --key-bytes 20 --operations 100000000 >load 2>&1 & load=$!
run local restart 3
kill $load || fail "the load ended: $(cat load)"
wait $load || true
snapshots=$(grep -c "installed a snapshot" $third/log || true)
[ "$snapshots" -ge 1 ] && [ "$snapshots" -le 10 ] || fail "$snapshots snapshots for 5 groups"
one_store_a_group() { [ "$(find $third/groups -maxdepth 2 -name 'store-*' | wc -l)" -eq 5 ]; }
within 120 one_store_a_group
echo "= a log of $log MiB; a node came back under writes by $snapshots snapshots"

mount -o remount,size=$(($(df -m --output=used $third | tail -n 1) + 28))m $third
is_refused() { ! "$kvctl" put full 1 --timeout 1s 2>refusal && grep -q "the disk of node 3 is nearly full" refusal; }
within 120 is_refused
run get a
mount -o remount,size=2g $third
within 120 "$kvctl" put full 1

# Truncating the log files makes all records unreadable, except those that are still in memory.
truncate -s 0 $third/groups/[1-4]/store-*/hlog.log.*
keys() { "$kvctl" scan bench "$@" | wc -l; }
group=$("$kvctl" cluster map | awk '$1 == "default" { print $(NF - 1); exit }')
is_corrupt() { "$kvctl" transfer "$group" 3; found=$(keys); grep -qE "replica [0-9]+ (stopped|.* but is corrupt)" $third/log; }
expected=$(keys --keys-only)
within 120 is_corrupt
[ "$found" = "$expected" ] || fail "$found of $expected keys were read beside a corrupt replica"
run local kill 3
rm -r ${third:?}/*
run local restart 3
run node replace 3

series() { curl -sf http://127.0.0.1:7302/metrics >metrics && [ "$(grep -m 1 -c 'group="[1-4]"' metrics)" -eq "$1" ]; }
series 1 || fail "node 2 has no series of its replicas"
run local add
run node drain 2
within 120 series 0

for node in 2 3 4; do run local kill $node; done
lines=$(wc -l <.kvstore/node-1/log)
within 120 bash -c '! "$0" get a --quorum --timeout 5s' "$kvctl"
lines=$(($(wc -l <.kvstore/node-1/log) - lines))
[ $lines -le 25 ] || fail "$lines lines in the log while one call waited for a quorum"
echo "= $lines lines in the log without a quorum"
