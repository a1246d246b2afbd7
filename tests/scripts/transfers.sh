#!/usr/bin/env bash
# Runs the README's transfer from 64 callers over accounts in all ranges (tests/KvStore.Transfers), while each of three nodes
# is killed in turn. Every snapshot, every export and every restored backup must have the exact total.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
build_product
transfers=$root/tests/KvStore.Transfers/bin/$configuration/net10.0/KvStore.Transfers.dll
[ -f "$transfers" ] || build tests/KvStore.Transfers
claim_cluster
cd "$directory"
trap 'kill $(jobs -p) 2>/dev/null || true; "$kvctl" local down --wipe >down.out 2>&1 || cat down.out; rm -rf "$directory"' EXIT
touch bank err
diagnose() { cat bank err; tail -n 20 .kvstore/node-*/log; }

# has_all_money WHAT FILE: the file, which is the output of a scan or an export, has all accounts and all the money.
has_all_money() {
  local found
  found=$(sed -E 's/.*"key":"([^"]*)","value":"([^"]*)".*/\1\t\2/' "$2" | awk '{ sum += $2 } END { print NR, sum }')
  same "$found" "$accounts $total" "the accounts and the total of $1"
}

# await_transfer FILE: waits until the balances differ from those in the output of an earlier scan.
await_transfer() {
  while kill -0 $bank 2>/dev/null || fail "the bank exited"; do
    "$kvctl" scan --snapshot --timeout 60s >later 2>>err || fail "the scan failed"
    has_all_money "a later snapshot" later
    cmp -s "$1" later || return 0
    sleep 0.2
  done
}

"$kvctl" local up --base-port "$base_port" >up.out 2>>err || fail "the cluster did not start"
# The transfer program ("the bank") runs until its standard input is closed. Its low priority leaves CPU time for nodes
# that restart.
mkfifo stop
nice -n "${KV_LOAD_NICENESS:-10}" dotnet "$transfers" "$KVCTL_ENDPOINTS" <stop >bank 2>&1 & bank=$!
exec {stop}>stop
until grep -q '^opened' bank; do kill -0 $bank 2>/dev/null || fail "the bank exited"; sleep 0.1; done
read -r accounts total < <(awk '{ print $2, $NF; exit }' bank)

for node in 1 2 3; do
  if [ $node -gt 1 ]; then
    # The restarted node must not inherit the pipe, which would keep the bank running.
    "$kvctl" local up --base-port "$base_port" >up.out 2>>err {stop}>&- || fail "the killed node did not restart"
  fi
  # The node is killed while these commands run.
  "$kvctl" backup create "backup$node" --timeout 60s >created 2>>err & backup=$!
  "$kvctl" export --timeout 60s >"export$node" 2>>err & export=$!
  "$kvctl" local kill $node >killed 2>>err
  "$kvctl" scan --snapshot --timeout 60s >"scan$node" 2>>err || fail "the scan failed"
  wait $export || fail "the export failed"
  wait $backup || fail "the backup failed"
  has_all_money "snapshot $node" "scan$node"
  has_all_money "export $node" "export$node"
  await_transfer "scan$node"
done
exec {stop}>&-
wait $bank || fail "the bank failed"

for node in 1 2 3; do
  "$kvctl" local down --wipe >down.out 2>>err
  "$kvctl" local up --nodes 1 --base-port "$base_port" >up.out 2>>err || fail "the new cluster did not start"
  "$kvctl" restore "backup$node" --timeout 60s >restored 2>>err || fail "the restore failed"
  "$kvctl" scan --timeout 60s >scan.out
  has_all_money "restored backup $node" scan.out
done
echo "= $(tail -n 1 bank); 3 kills, and 3 exports and restored backups with a total of $total"
