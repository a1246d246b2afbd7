#!/usr/bin/env bash
# Runs nodes and kvctl with host names, while their name server is slow, is down, or changes its answers. The seed
# selects the delays and the kind of failure. The name server runs in the script's own network namespace.
# usage: tests/scripts/dns.sh [SEED [slow] [down] [moved]]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
PATH=$PATH:/usr/sbin:/sbin
for program in ip curl python3; do
  command -v $program >/dev/null || { echo "skipped dns: $program is missing"; exit 0; }
done
if [ -z "${KVSTORE_ALONE:-}" ]; then
  "${unshare[@]}" --net --mount true 2>/dev/null || { echo "skipped dns: no namespaces can be made here"; exit 0; }
  build_product
  # With the first seed, a lookup takes more than 5 s.
  if [ $# -gt 0 ]; then seeds=("$1"); else seeds=({0..3}); fi
  for seed in "${seeds[@]}"; do KVSTORE_ALONE=1 "${unshare[@]}" --net --mount bash "$0" "$seed" "${@:2}"; done
  exit
fi
unset KVSTORE_ALONE
subject="seed $1"

# This also hides the sockets of the machine's own resolver services.
mount -t tmpfs kvstore /run
mkdir /run/dns
cd /run/dns
# shellcheck disable=SC2046 # Each process id is one argument.
trap '{ touch release; kill -9 $(jobs -p); wait; } 2>/dev/null || true' EXIT
diagnose() { tail -n 5 ./*.log; }
ip link set lo up

# replace FILE TEXT: changes a file of /etc for this namespace only. The file can be a link into /run.
replace() {
  local target
  target=$(readlink -m "$1")
  echo "$2" >"${1##*/}"
  case $target in /run/*) install -D /dev/null "$target" ;; esac
  mount --bind "${1##*/}" "$target"
}
replace /etc/resolv.conf $'nameserver 127.0.0.53\noptions timeout:8 attempts:1'
replace /etc/nsswitch.conf "hosts: files dns"

subnet=10.78.1
set_dns() { echo "$1 $subnet" >dns.new && mv dns.new dns; }
change_addresses() { for node in 1 2 3; do ip address "$1" "$subnet.$node/32" dev lo; done; }
change_addresses add
set_dns healthy
python3 "$root/tests/scripts/support/name_server.py" 127.0.0.53 "$1" >name-server.log 2>&1 &
within 60 getent hosts kv1.test
echo "= $subject: $(cat name-server.log)"

founders=() processes=()
for node in 1 2 3; do
  founders+=("--Founders:$((node - 1)):NodeId=$node" "--Founders:$((node - 1)):ClientAddress=kv$node.test:710$node"
    "--Founders:$((node - 1)):PeerAddress=kv$node.test:720$node")
done
start() {
  "$server" --NodeId="$1" --DataDirectory="data-$1" --Insecure=true --DataGroups=3 --ClientAddress="kv$1.test:710$1" \
    --PeerAddress="kv$1.test:720$1" --HttpAddress="127.0.0.1:730$1" --BalanceNewCluster=false --WalSegmentMebibytes=4 \
    --DiskReserveMebibytes=1 "${founders[@]}" >>"node-$1.log" 2>&1 &
  processes[$1]=$!
}
call() { curl -sS --fail-with-body --max-time 20 --noproxy '*' "$@"; }
keyspace_at() { echo "http://127.0.0.1:710$1/v1/keyspaces/default"; }
# serves NODE: the count needs every group, so the node forwards it to the other leaders.
serves() { call "http://127.0.0.1:730$1/readyz" && call "$(keyspace_at "$1")/count?prefix="; }
all_serve() { for node in 1 2 3; do within 60 serves $node; done; }
for node in 1 2 3; do start $node; done
all_serve

# These clients stay connected during the faults. They learn the names of the other nodes from the first one.
export KVCTL_ENDPOINTS=http://kv1.test:7101
call -X PUT "$(keyspace_at 1)/keys/event" --data-binary started >/dev/null
"$kvctl" watch event --timeout 60s >watch.log 2>&1 &
"$kvctl" lock held --ttl 30s --timeout 60s -- \
  sh -c 'touch holding; until [ -e release ]; do sleep 0.2; done' >lock.log 2>&1 &
holder=$!
within 60 test -e holding
is_watched() { call -X PUT "$(keyspace_at 2)/keys/event" --data-binary "$1" && grep -q "$1" watch.log; }
within 60 is_watched healthy

test_slow() {
  set_dns slow
  exits_with 0 "$kvctl" put slow 1 --timeout 60s
}

test_down() {
  local node
  set_dns down
  for node in 1 2 3; do
    kill "${processes[node]}"
    wait "${processes[node]}"
    start $node
    within 60 serves $node
  done
  within 60 is_watched restarted
}

test_moved() {
  change_addresses delete
  subnet=10.78.2
  change_addresses add
  set_dns slow
  all_serve
  within 60 is_watched moved
}

# The lock must survive all faults but the last, in which its holder can reach no node for several lookups.
end_holder() {
  touch release
  wait $holder || fail "the lock's holder exited with code $?"
  holder=""
}

faults=("${@:2}")
[ $# -gt 1 ] || faults=(slow down moved)
for fault in "${faults[@]}"; do
  case $fault in
    slow) test_slow ;;
    down) test_down ;;
    moved) [ -z "$holder" ] || end_holder; test_moved ;;
    *) fail "'$fault' is not a fault. Expected slow, down or moved." ;;
  esac
  echo "= $fault: passed after $SECONDS s"
done
[ -z "$holder" ] || end_holder
