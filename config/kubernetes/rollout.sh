#!/usr/bin/env bash
# Restarts the pods that run an outdated template, without losing the quorum. Run it after `kubectl apply`.
# usage: config/kubernetes/rollout.sh [NAMESPACE]    default: kvstore
#
# Pods are evicted, never deleted: the API server refuses to evict a ready pod while another pod is not ready, because
# of the PodDisruptionBudget. The script can be interrupted and run again at any time.
set -euo pipefail
namespace=${1:-kvstore}

statefulset() { kubectl -n "$namespace" get statefulset kvstore -o "jsonpath=$1"; }

# Prints the name and UID of each pod that does not have the current template.
outdated_pods() {
  local revision
  revision=$(statefulset '{.status.updateRevision}') || return
  kubectl -n "$namespace" get pods -l "app=kvstore,controller-revision-hash!=$revision" \
    -o 'jsonpath={range .items[*]}{.metadata.name} {.metadata.uid}{"\n"}{end}'
}

# evict NAME UID: the UID protects a replacement pod that has the same name.
evict() {
  kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f - >/dev/null <<END
{ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": "$1", "namespace": "$namespace" },
  "deleteOptions": { "preconditions": { "uid": "$2" } } }
END
}

# Without the budget, every eviction would succeed at once.
kubectl -n "$namespace" get poddisruptionbudget kvstore >/dev/null
generation=$(statefulset '{.metadata.generation}')
kubectl -n "$namespace" wait statefulset/kvstore --for="jsonpath={.status.observedGeneration}=$generation"

pods=$(outdated_pods)
while [ -n "$pods" ]; do
  while read -r name uid; do
    if evict "$name" "$uid"; then echo "Restarting $name."; else echo "$name keeps running for now."; fi
  done <<<"$pods"
  sleep 5
  pods=$(outdated_pods)
done
replicas=$(statefulset '{.spec.replicas}')
kubectl -n "$namespace" wait statefulset/kvstore --for="jsonpath={.status.updatedReplicas}=$replicas" --timeout=1h
kubectl -n "$namespace" wait statefulset/kvstore --for="jsonpath={.status.readyReplicas}=$replicas" --timeout=1h
