#!/usr/bin/env bash
# Causes the problems that need separate processes or a network, and requires that `kvctl doctor` names each of them and
# no other. Each node has its own network namespace. DoctorTests causes the remaining problems.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
PATH=$PATH:/usr/sbin:/sbin
for program in ip nft nsenter curl; do
  command -v $program >/dev/null || { echo "skipped doctor: $program is missing"; exit 0; }
done
if [ -z "${KVSTORE_ALONE:-}" ]; then
  "${unshare[@]}" --net --mount true 2>/dev/null || { echo "skipped doctor: no namespaces can be made here"; exit 0; }
  build_product
  build_release "$previous_release"
  KVSTORE_ALONE=$release_server exec "${unshare[@]}" --net --mount bash "$0" "$@"
fi
earlier_server=$KVSTORE_ALONE
unset KVSTORE_ALONE

# The data is kept in memory, so that a busy disk of the test machine does not become a second problem.
mount -t tmpfs kvstore /run
mkdir /run/doctor
cd /run/doctor
# shellcheck disable=SC2046 # Each process id is one argument.
trap '{ kill -9 $(jobs -p); wait; } 2>/dev/null || true' EXIT
ip link set lo up
ip link add name bridge0 type bridge
ip address add 10.77.0.254/24 dev bridge0
ip link set bridge0 up
on() { nsenter --net="/run/netns/node$1" "${@:2}"; }
founders=()
for node in 1 2 3; do
  ip netns add node$node
  ip link add name cable$node type veth peer name eth0 netns node$node
  ip link set cable$node master bridge0 up
  on $node ip address add 10.77.0.$node/24 dev eth0
  on $node ip link set eth0 up
  on $node ip link set lo up
  founders+=("--Founders:$((node - 1)):NodeId=$node" "--Founders:$((node - 1)):ClientAddress=10.77.0.$node:7101"
    "--Founders:$((node - 1)):PeerAddress=10.77.0.$node:7201")
done
export KVCTL_ENDPOINTS=http://10.77.0.1:7101,http://10.77.0.2:7101,http://10.77.0.3:7101

# start NODE SERVER: the node gets its own session, and with it its own share of a busy machine's CPU time.
processes=()
start() {
  setsid nsenter --net="/run/netns/node$1" "$2" --NodeId="$1" --DataDirectory="data-$1" --Insecure=true --DataGroups=2 \
    --ClientAddress="10.77.0.$1:7101" --PeerAddress="10.77.0.$1:7201" --HttpAddress="10.77.0.$1:7301" \
    --BalanceNewCluster=false --WalSegmentMebibytes=4 --DiskReserveMebibytes=1 "${founders[@]}" >>"node-$1.log" 2>&1 &
  processes[$1]=$!
}
stop() { { kill -9 "${processes[$1]}"; wait "${processes[$1]}"; } 2>/dev/null || true; }
# drop NODE MATCH: the node drops the incoming packets that match.
drop() { on "$1" nft "table ip faults { chain input { type filter hook input priority 0; $2 drop; }; }"; }
heal() { for node in 1 2 3; do on $node nft flush ruleset; done; }

diagnose() { cat report.json; tail -n 5 node-*.log; }
# examine: sets `found` to the problems, such as "cut_link:1:2 upgrade_unfinished", and `code` to the exit code.
examine() {
  code=0
  "$kvctl" doctor -o json --timeout 4s >report.json || code=$?
  found=$(sed -nE 's/.*"kind": "(.*)".*/ \1/p; s/.*"node": ([0-9]+).*/:\1/p' report.json | tr -d '\n' | cut -c2-)
}
# names PROBLEMS: waits until exactly these problems are named. Until then, only symptoms and the problems of the
# previous step may appear besides them. A busy machine can also starve any node for a while. The stack simulation
# forbids all symptoms in a healthy cluster.
previous=""
names() {
  local begin=$SECONDS problem
  while examine; [ "$found" != "$1" ] || [ $code -ne $((${#1} > 0)) ]; do
    for problem in $found; do
      case " $1 $previous " in *" $problem "*) continue ;; esac
      case ${problem%%:*} in
        no_response|no_quorum|no_leader|not_ready|no_report|node_unreachable|keyspace_unavailable|starved_cpu) ;;
        calls_failing|replica_behind) ;;
        *) fail "expected '$1', but kvctl doctor named $problem" ;;
      esac
    done
    [ $((SECONDS - begin)) -lt 120 ] || fail "expected '$1', got '$found' with exit code $code"
    sleep 1
  done
  previous=$1
  echo "= after $((SECONDS - begin)) s: ${1:-no problem}"
}
alerts() { curl -s --noproxy '*' "http://10.77.0.$1:7301/metrics" | grep -Fx "kvstore_problem{kind=\"$2\"} 1"; }
ready() { within 120 "$kvctl" cluster status; }

start 1 "$earlier_server"
start 2 "$server"
start 3 "$server"
ready
names upgrade_unfinished
drop 2 "ip saddr 10.77.0.1"
names "cut_link:1:2 upgrade_unfinished"
heal
stop 1
start 1 "$server"
ready
names upgrade_unfinished
within 60 "$kvctl" cluster upgrade
names ""

drop 2 "ip saddr 10.77.0.1"
names cut_link:1:2
within 60 alerts 1 cut_link
heal
names ""

drop 2 "ip saddr 10.77.0.3 tcp dport 7201"
names one_way_link:2:3
grep -q "from node 3 to node 2" report.json || fail "the direction is wrong"
heal
names ""

drop 2 "ip saddr 10.77.0.3 tcp dport 7101"
names client_port_blocked:2
grep -q "Node 3 cannot connect to the client port of node 2, 10.77.0.2:7101" report.json || fail "the port is not named"
heal
names ""

kill -STOP "${processes[3]}"
names node_frozen:3
kill -CONT "${processes[3]}"
names ""

while :; do kill -STOP "${processes[3]}"; sleep 0.3; kill -CONT "${processes[3]}"; sleep 0.03; done & starving=$!
names starved_cpu:3
within 60 alerts 3 starved_cpu
{ kill $starving; wait $starving; } 2>/dev/null || true
kill -CONT "${processes[3]}"
names ""

drop 2 "ip saddr 10.77.0.1 numgen random mod 100 lt 10"
names packet_loss:1:2
grep -q "node 1 had to retransmit" report.json || fail "the direction is wrong"
stop 1
names node_down:1
ip link set cable1 down
names node_unreachable:1
