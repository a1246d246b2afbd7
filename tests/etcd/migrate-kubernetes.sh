#!/usr/bin/env bash
# A running Kubernetes API server is migrated from etcd, and resumes its watches without listing again.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
[ $mode != install ] || install_debian etcd-server etcd-client socat
need_kubernetes
for program in etcd etcdctl socat; do command -v $program >/dev/null || missing $program; done
start_cluster
trap 'status=$?; kill -KILL ${api_server:-} 2>/dev/null || true; set +e; (exit $status); stop_cluster' EXIT
unset "${!ETCD_@}" KUBERNETES_SERVICE_HOST KUBERNETES_MASTER
kubernetes=${KUBE_HOME:-${XDG_CACHE_HOME:-$HOME/.cache}/kubernetes-${KUBE_VERSION:-1.34.3}}/bin
source_port=$((base_port + 3)) forwarded_port=$((base_port + 5)) api_port=$((base_port + 9))
source=http://127.0.0.1:$source_port peer=http://127.0.0.1:$((base_port + 4)) api=https://127.0.0.1:$api_port
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
openssl genrsa -out accounts.key 2048 2>/dev/null

k() {
  "$kubernetes/kubectl" --kubeconfig /dev/null --server $api --certificate-authority certs/apiserver.crt \
    --token "$token" --cache-dir cache "$@"
}

# eventually WHAT COMMAND...
eventually() {
  local end=$((SECONDS + 90))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { tail -n 5 ./*.log; fail "timed out waiting until $1"; }
    sleep 0.3
  done
}

# The forwarder takes the place of a load balancer. Its process group holds the connections.
forward_to() {
  setsid socat TCP-LISTEN:$forwarded_port,bind=127.0.0.1,reuseaddr,fork,backlog=512,nodelay \
    TCP:127.0.0.1:"$1",nodelay 2>>socat.log &
  forwarder=$!
}
disconnect() { kill -- -$forwarder; wait $forwarder || true; }

# Secrets have no watch cache, so a client's watch on them is a watch on the store.
start_api_server() {
  "$kubernetes/kube-apiserver" --etcd-servers http://127.0.0.1:$forwarded_port --bind-address 127.0.0.1 \
    --advertise-address 127.0.0.1 --secure-port $api_port --cert-dir certs --endpoint-reconciler-type none \
    --service-cluster-ip-range 127.96.0.0/24 --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-issuer $api --service-account-key-file accounts.key \
    --service-account-signing-key-file accounts.key --watch-cache-sizes 'secrets#0' \
    --etcd-compaction-interval 0 >>apiserver.log 2>&1 &
  api_server=$!
  eventually "the API server is ready" k get --raw /readyz
  eventually "the default namespace exists" k get namespace default
}
kill_api_server() { { kill -KILL $api_server; wait $api_server; } 2>/dev/null || true; api_server=; }

create() { k create configmap "$1" >/dev/null && k create secret generic "$1" >/dev/null; }
names_in() { sed -n 's/^{"type":"\([A-Z]*\)".*"metadata":{"name":"\([^"]*\)".*/\1:\2/p' "$1" | xargs; }
has_seen() { [ "$(names_in "$1")" = "$2" ]; }
is_cached() { k get --raw "/api/v1/$1?resourceVersion=0" | grep "\"name\":\"$2\""; }
initializations() { k get --raw /metrics | grep '^apiserver_watch_cache_initializations_total' | sort; }
migrate() { "$kvctl" etcd migrate --from $source "$@"; }

ETCD_UNSUPPORTED_ARCH=arm64 etcd --data-dir source.etcd --listen-client-urls $source --advertise-client-urls $source \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer >etcd.log 2>&1 &
etcd=$!
eventually "etcd is ready" etcdctl --endpoints $source endpoint health
forward_to $source_port

# As in a cluster that has run for a while, some objects are older than etcd's history.
start_api_server
create old
k create -f - >/dev/null <<END
{"apiVersion": "v1", "kind": "Event", "metadata": {"name": "leased"}, "involvedObject": {"namespace": "default"}}
END
kill_api_server
etcdctl --endpoints $source compaction --physical \
  "$(etcdctl --endpoints $source get none -w fields | sed -n 's/^"Revision" : //p')" >/dev/null
start_api_server

for kind in configmaps secrets; do k get --raw "/api/v1/namespaces/default/$kind?watch=1&resourceVersion=0" >$kind.watch 2>>kubectl.log & done
for kind in configmaps secrets; do eventually "the watch on $kind has begun" has_seen $kind.watch ADDED:old; done
create before
migrate >follower.out 2>follower.log &
follower=$!
eventually "the migration follows etcd" grep -q 'caught up' follower.log
create during
migrate --cut-over --quiet-for 3m >/dev/null 2>refusal.log && fail "the cut-over did not notice the API server's writes"
grep -q 'still being written to' refusal.log || { cat refusal.log; fail "the cut-over failed for another reason"; }
version=$(k get configmap old -o 'jsonpath={.metadata.resourceVersion}')
initializations >before.metrics

disconnect
migrate --cut-over --quiet-for 2s
wait $follower || { cat follower.log; fail "the following migration did not exit cleanly after the cut-over"; }
kill $etcd
forward_to "$base_port"

eventually "the API server reaches the new store" k get --raw /readyz
eventually "the API server writes again" k create configmap after
eventually "the API server writes secrets again" k create secret generic after
[ "$(k get configmap old -o 'jsonpath={.metadata.resourceVersion}')" = "$version" ] || fail "a resourceVersion has changed"
k delete configmap/old secret/old --wait=false >/dev/null
for kind in configmaps secrets; do
  eventually "the watch on $kind has continued" has_seen $kind.watch 'ADDED:old ADDED:before ADDED:during ADDED:after DELETED:old'
done
# Nothing was written to this resource since the restart, so its watch resumes from the oldest position.
k create serviceaccount quiet >/dev/null
eventually "a quiet watch has resumed" is_cached serviceaccounts quiet
lease=$(etcdctl --endpoints "$endpoints" get /registry/events/default/leased -w fields | sed -n 's/^"Lease" : //p')
etcdctl --endpoints "$endpoints" lease timetolive "$(printf %x "$lease")" --keys | grep -q events/default/leased ||
  fail "the event has lost its lease"

initializations | diff before.metrics - || fail "the API server has listed resources again"
! grep -E 'has been compacted|too old resource version|PrevKv=nil' apiserver.log || fail "a watch could not resume"
echo "= $(wc -l <before.metrics) watch caches and 2 client watches continued without a list"
kill_api_server
disconnect
