#!/usr/bin/env bash
# A running Kubernetes API server keeps its objects through a switchover to a standby, and its watches recover.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
. "$(dirname "$0")/support/etcd.sh"
[ $mode != install ] || install_debian socat
need_kubernetes
command -v socat >/dev/null || missing socat
start_cluster --nodes 1
. "$root/tests/etcd/support/api-server.sh"
standby_port=$((base_port + 3)) forwarded_port=$((base_port + 5))
standby=(--endpoints "127.0.0.1:$standby_port")
trap 'status=$?; kill -KILL ${api_server:-} 2>/dev/null || true; set +e
  "$kvctl" local down --wipe --directory standby >/dev/null 2>&1; (exit $status); stop_cluster' EXIT

"$kvctl" local up --nodes 1 --base-port $standby_port --directory standby >standby.out 2>&1 ||
  { cat standby.out; fail "the standby did not start"; }
"$kvctl" backup run backups --every 1s --endpoints "127.0.0.1:$base_port" >backup.log 2>&1 &
"$kvctl" standby run backups "${standby[@]}" >follower.log 2>&1 &

forward_to "$base_port"
start_api_server http://127.0.0.1:$forwarded_port
create old
create_event leased
k get --raw "/api/v1/namespaces/default/secrets?watch=1&resourceVersion=0" >secrets.watch 2>>kubectl.log &
eventually "the watch has begun" has_seen secrets.watch ADDED:old
"$kvctl" standby verify backups "${standby[@]}" --primary "127.0.0.1:$base_port"
create last

"$kvctl" standby switchover backups "${standby[@]}" --primary "127.0.0.1:$base_port"
k create configmap refused 2>refusal.log && fail "the closed primary has accepted a write"
grep -q read-only refusal.log || { cat refusal.log; fail "the write failed for another reason"; }
disconnect
forward_to $standby_port

eventually "the API server writes again" k create configmap after
eventually "the client's watch is told to list again" grep -q '"code":410' secrets.watch
for name in old last after; do eventually "the watch cache has $name" is_cached configmaps $name; done
k get secret/old secret/last event/leased >/dev/null || fail "an object is missing"
k get --raw "/api/v1/namespaces/default/configmaps?watch=1&resourceVersion=0" >configmaps.watch 2>>kubectl.log &
eventually "a new watch has begun" grep -q '"name":"after"' configmaps.watch
k delete configmap old --wait=false >/dev/null
eventually "the new watch sees a deletion" grep -q '"type":"DELETED"' configmaps.watch
echo "= the API server has kept its objects, and its watches have recovered"
kill_api_server
disconnect
