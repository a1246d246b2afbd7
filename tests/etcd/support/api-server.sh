# Sourced after start_cluster by the scripts in tests/etcd that start and stop a Kubernetes API server themselves.
# shellcheck disable=SC2154 # The scripts that source this file set the ports.
trap 'status=$?; kill -KILL ${api_server:-} 2>/dev/null || true; set +e; (exit $status); stop_cluster' EXIT
unset KUBERNETES_SERVICE_HOST KUBERNETES_MASTER
kubernetes=${KUBE_HOME:-${XDG_CACHE_HOME:-$HOME/.cache}/kubernetes-${KUBE_VERSION:-1.34.3}}/bin
api_port=$((base_port + 9))
api=https://127.0.0.1:$api_port
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
openssl genrsa -out accounts.key 2048 2>/dev/null

k() {
  "$kubernetes/kubectl" --kubeconfig /dev/null --server $api --certificate-authority certs/apiserver.crt \
    --token "$token" --cache-dir cache "$@"
}

# start_api_server ENDPOINTS: starts an API server on that store. Secrets have no watch cache, so a client's watch on
# secrets is a watch on the store.
start_api_server() {
  "$kubernetes/kube-apiserver" --etcd-servers "$1" --bind-address 127.0.0.1 \
    --advertise-address 127.0.0.1 --secure-port $api_port --cert-dir certs --endpoint-reconciler-type none \
    --service-cluster-ip-range 127.96.0.0/24 --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-issuer $api --service-account-key-file accounts.key \
    --service-account-signing-key-file accounts.key --watch-cache-sizes 'secrets#0' \
    --etcd-compaction-interval 0 >>apiserver.log 2>&1 &
  api_server=$!
  eventually "the API server is ready" k get --raw /readyz
  eventually "the default namespace exists" k get namespace default
}
kill_api_server() { { kill -KILL "$api_server"; wait "$api_server"; } 2>/dev/null || true; api_server=; }

create() { k create configmap "$1" >/dev/null && k create secret generic "$1" >/dev/null; }

# create_event NAME: creates a Kubernetes event, which the API server stores with a lease.
create_event() {
  k create -f - >/dev/null <<END
{"apiVersion": "v1", "kind": "Event", "metadata": {"name": "$1"}, "involvedObject": {"namespace": "default"}}
END
}

names_in() { sed -n 's/^{"type":"\([A-Z]*\)".*"metadata":{"name":"\([^"]*\)".*/\1:\2/p' "$1" | xargs; }
has_seen() { [ "$(names_in "$1")" = "$2" ]; }

# forward_to PORT: forwards $forwarded_port to PORT with socat, which simulates a load balancer. socat gets its own
# process group, so that `disconnect` can close all connections by killing that group.
forward_to() {
  setsid socat TCP-LISTEN:"$forwarded_port",bind=127.0.0.1,reuseaddr,fork,backlog=512,nodelay \
    TCP:127.0.0.1:"$1",nodelay 2>>socat.log &
  forwarder=$!
}
disconnect() { kill -- -"$forwarder"; wait "$forwarder" || true; }

is_cached() { k get --raw "/api/v1/$1?resourceVersion=0" | grep "\"name\":\"$2\""; }
