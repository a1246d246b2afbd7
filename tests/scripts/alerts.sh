#!/usr/bin/env bash
# Injects faults into a real three-node cluster, and checks with a real Prometheus that each alert fires and resolves
# with its fault. It uses a copy of the rules whose waiting times are shortened to seconds.
# A second cluster, with TLS and users, tests an expiring certificate and a stalled backup.
# monitoring/alerts.test.yml covers the alerts for corrupt replicas, slowly applied entries and mixed versions.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
PATH=$PATH:$root/artifacts/monitoring/bin
for program in prometheus strace curl; do
  command -v $program >/dev/null || { echo "skipped alerts: $program is missing (tests/scripts/monitoring/install-tools.sh)"; exit 0; }
done
if [ -z "${KVSTORE_ALONE:-}" ]; then
  "${unshare[@]}" --net --mount true 2>/dev/null || { echo "skipped alerts: no namespaces can be made here"; exit 0; }
  build_product
  KVSTORE_ALONE=1 exec "${unshare[@]}" --net --mount bash "$0" "$@"
fi
unset KVSTORE_ALONE
ip link set lo up
home=$(mktemp -d)
disk=$home/disk
cluster() { local command=$1; shift; "$kvctl" local "$command" "$@" --directory "$disk/cluster" >>"$home/kvctl.log" 2>&1; }
finish() {
  local code=$?
  trap - EXIT
  [ $code -eq 0 ] || tail -n 5 "$home"/*.log
  touch "$home/stop"
  cluster down || true
  # shellcheck disable=SC2046 # Each process id is one argument.
  { kill $(jobs -p); wait; } 2>/dev/null || true
  umount "$disk"; rm -rf "$home"
  exit $code
}
trap finish EXIT

# The disk is small enough to fill, and the limit on open files is low enough for a port to run out of connections.
mkdir "$disk"
mount -t tmpfs -o size=400m kvstore "$disk"
ulimit -n 512
export KVSTORE_WalSegmentMebibytes=8 KVSTORE_DiskReserveMebibytes=32
cluster up
sed -E -e 's/for: .*/for: 1s/; s/\[15m\]/[30s]/; s/\[(5m|1h)\]/[5s]/; s/4 \* 3600/20/; s/10 \* 60/8/; s/30 \* 60/12/' "$root/config/prometheus/alerts.yml" >"$home/alerts.yml"

ask() { curl -sG http://127.0.0.1:9090/api/v1/query --data-urlencode "query=$1"; }
firing() { ask 'ALERTS{alertstate="firing"}' | grep -oE '"alertname":"[A-Za-z]+"' | cut -d'"' -f4 | sort -u; }
fires() { grep -qx "$1" <<<"$(firing)"; }
ends() { ! fires "$1"; }
diagnose() { echo "These alerts are firing:"; firing; }
retry_seconds=0.5
# fault WHAT ALERT…: waits until the alerts fire. The next call of `over` waits until they resolve.
alerts=""
fault() {
  local what=$1 begin=$SECONDS alert; shift
  for alert in "$@"; do within 90 fires "$alert"; done
  alerts="$alerts $*"
  echo "= $what: after $((SECONDS - begin)) s $*"
}
over() {
  local begin=$SECONDS alert
  for alert in $alerts; do within 90 ends "$alert"; done
  alerts=""
  echo "= $1: after $((SECONDS - begin)) s they have ended"
}
process_of() { "$kvctl" local status --directory "$disk/cluster" -o json | tr -d ' \n' | grep -oE "\"node\":$1,\"process\":[0-9]+" | grep -oE '[0-9]+$'; }
sees_all() { ask 'sum(kvstore_ready)' | grep -q '"3"'; }
# start_prometheus CONFIGURATION
start_prometheus() {
  sed "s/5s/1s/; s|\.\./\.\./\.kvstore|$disk/cluster|" "$root/config/prometheus/$1.yml" >"$home/$1.yml"
  prometheus --config.file="$home/$1.yml" --storage.tsdb.path="$home/tsdb-$1" --web.listen-address=127.0.0.1:9090 >"$home/prometheus.log" 2>&1 & prometheus=$!
  within 90 sees_all
  [ -z "$(firing)" ] || fail "alerts fire without a fault"
}
start_prometheus prometheus
# A background load writes continuously.
until [ -e "$home/stop" ]; do "$kvctl" bench put "${every_range[@]}" --operations 100 --rate 50 --callers 4 --timeout 1s >>"$home/load.log" 2>&1 || sleep 0.2; done & load=$!

cluster kill 3
fault "a node is killed" KvStoreNodeDown KvStoreReplicaBehind
cluster kill 2
fault "another one, too" KvStoreMajorityDown KvStoreNoLeader KvStoreNotReady
cluster up
over "both are started"

(while [ ! -e "$home/enough" ]; do
  cluster restart 3
  for node in 1 2 1 2; do "$kvctl" transfer 1 $node >>"$home/kvctl.log" 2>&1 || true; sleep 0.3; done
done) & restarts=$!
fault "a node restarts and a leader changes again and again" KvStoreRestarts KvStoreLeadersChange
touch "$home/enough"; wait $restarts
over "both have stopped"

tracers=()
for node in 1 2 3; do strace -f -qq -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_enter=300000 -p "$(process_of $node)" 2>>"$home/strace.log" & tracers+=($!); done
fault "each sync takes 0.3 s" KvStoreLogSyncSlow KvStoreOperationsSlow
kill "${tracers[@]}"; wait "${tracers[@]}" || true
over "the disk is quick again"

(while [ ! -e "$home/full" ]; do
  [ "$(df --output=avail -m "$disk" | tail -n 1)" -lt 16 ] || head -c 8M /dev/zero >>"$disk/other"
  read -rt 0.2 <> <(:) || true
done) & filling=$!
fault "something else fills the disk" KvStoreDiskFullSoon KvStoreDiskFull KvStoreOperationsFail
touch "$home/full"; wait $filling
rm "$disk/other"
over "it is removed"

for _ in $(seq 30); do exec {connection}<>/dev/tcp/127.0.0.1/7301; connections+=("$connection"); done
fault "somebody opens connections and forgets them" KvStoreConnectionsNearLimit
for connection in "${connections[@]}"; do exec {connection}>&-; done
over "he is gone"

KVSTORE_TestClockRatePartsPerMillion=300000 cluster restart 3
fault "the clock of node 3 runs too fast" KvStoreClockWrong
for node in 3 1 2; do cluster restart $node; done
over "it runs right, and all are started again"

# The second cluster has TLS and users, and retains little history. Only this script writes to it.
touch "$home/stop"
kill $prometheus; wait $prometheus $load
cluster down --wipe
KVSTORE_HistoryRevisionsKept=100 KVSTORE_BackupHistoryMebibytesMax=1 cluster up --secure
export KVCTL_PROFILE=$disk/cluster/profile.json
{
  "$kvctl" user init kvctl
  "$kvctl" role add scraper
  "$kvctl" role grant scraper admin --on metrics
  "$kvctl" user add scraper --role scraper
  "$kvctl" cert create client scraper --directory "$disk/cluster/certs"
} >>"$home/kvctl.log" 2>&1
start_prometheus secure

renew() { "$kvctl" cert renew node-2 --days "$1" --directory "$disk/cluster/certs" >>"$home/kvctl.log"; }
renew 7
fault "a certificate has a week left" KvStoreCertificateEnds
renew 365
over "it is renewed"

start_backup() { "$kvctl" backup run "$home/backups" --every 1s >"$home/saved" 2>>"$home/backup.log" & backup=$!; }
overwrite() { "$kvctl" bench put --keys 1 --callers 1 --value-bytes 2000 --operations "$1" >>"$home/load.log" 2>&1; }
start_backup
within 90 test -s "$home/saved"
{ kill -9 $backup; wait $backup; } 2>/dev/null || true
fault "the backup is killed" KvStoreBackupBehind KvStoreBackupStopped
overwrite 400
fault "history waits for it" KvStoreBackupHoldsHistory
overwrite 800
fault "more of it than may" KvStoreBackupHistoryLost
start_backup
over "it runs again"

cluster kill 3
cluster kill 2
fault "two nodes are killed, and the third still knows its scraper" KvStoreNoLeader
cluster up
over "both are started"
