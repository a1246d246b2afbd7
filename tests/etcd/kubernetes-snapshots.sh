#!/usr/bin/env bash
# A Kubernetes API server goes from etcd to KvStore and back through snapshot files, and keeps its objects and history.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
. "$(dirname "$0")/support/etcd.sh"
need_kubernetes
need_etcd
start_cluster
. "$root/tests/etcd/support/api-server.sh"
first=http://127.0.0.1:$((base_port + 3)) second=http://127.0.0.1:$((base_port + 5))

objects() { k get namespaces,configmaps,secrets,events,clusterroles -A -o json; }

# write_and_stop NAME: creates objects and an event, saves all objects to objects.json, and kills the API server.
write_and_stop() { create "$1"; create_event "$1"; objects >objects.json; kill_api_server; }

# resume NAME OLD NEW SECRET EVENTS: checks that the stores at the endpoints OLD and NEW are equal, and starts the API
# server on NEW. It then deletes SECRET, and waits until a watch from the revision $version has delivered EVENTS.
resume() {
  expect_same "after the restore into $1" "$2" "$3" $(seq 1 50 "$(revision_of "$2")")
  start_api_server "$3"
  objects | diff objects.json - || fail "the objects differ after the restore into $1"
  k get --raw "/api/v1/namespaces/default/secrets?watch=1&resourceVersion=$version" >"$1.watch" 2>>kubectl.log &
  k delete secret "$4" --wait=false >/dev/null
  eventually "a watch has replayed the history from $1" has_seen "$1.watch" "$5"
}

start_etcd first $((base_port + 3))
start_api_server "$first"
create old
version=$(k get secret old -o 'jsonpath={.metadata.resourceVersion}')
ctl "$first" compaction "$version" >/dev/null
write_and_stop before

ctl "$first" snapshot save etcd.db >save.log 2>&1
"$kvctl" etcd restore etcd.db >restore.log 2>&1 || { cat restore.log; fail "KvStore does not accept etcd's snapshot"; }
resume KvStore "$first" "$endpoints" before 'ADDED:before DELETED:before'
write_and_stop after

ctl "${endpoints##*,}" snapshot save kvstore.db >save.log 2>&1
start_etcd second $((base_port + 5)) kvstore.db
resume etcd "$endpoints" "$second" after 'ADDED:before DELETED:before ADDED:after DELETED:after'
write_and_stop last
echo "= etcd $etcd_version, $(grep -c '"uid"' objects.json) objects, $(revision_of "$second") revisions"
