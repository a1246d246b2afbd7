#!/usr/bin/env bash
# A running Kubernetes API server is migrated from etcd, and resumes its watches without listing again.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
. "$(dirname "$0")/support/etcd.sh"
[ $mode != install ] || install_debian socat
need_kubernetes
need_etcd
command -v socat >/dev/null || missing socat
start_cluster
. "$root/tests/etcd/support/api-server.sh"
source_port=$((base_port + 3)) forwarded_port=$((base_port + 5))
source=http://127.0.0.1:$source_port

initializations() { k get --raw /metrics | grep '^apiserver_watch_cache_initializations_total' | sort; }
migrate() { "$kvctl" etcd migrate --from $source "$@"; }

start_etcd source $source_port
forward_to $source_port

# Create objects and then compact etcd, so that some objects are older than its history, as in a long-running cluster.
start_api_server http://127.0.0.1:$forwarded_port
create old
create_event leased
kill_api_server
ctl $source compaction --physical "$(revision_of $source)" >/dev/null
start_api_server http://127.0.0.1:$forwarded_port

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
# No service account has been written since the API server's restart, so the watch on service accounts resumes from the
# oldest revision.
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
