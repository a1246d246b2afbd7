#!/usr/bin/env bash
# The Helm chart without a container engine. Kubernetes' API server, controllers and scheduler run in a network
# namespace with no route out, and tests/KvStore.Chart plays the kubelet while it follows docs/operating/kubernetes.md.
# usage: tests/scripts/chart.sh [--full | --cert-manager | --failover | --lint | --install]
#   --full          also a reused ordinal, a failed upgrade, renewal, a reinstallation and the loss of all volumes
#   --cert-manager  instead an installation and a CA rotation with a fake cert-manager
#   --failover      instead a failover to a standby in a second Kubernetes cluster, which has another token issuer
#   --lint          only run helm lint
#   --install       only install Kubernetes and Helm from conda-forge
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/seaweedfs.sh"
cache=${XDG_CACHE_HOME:-$HOME/.cache}
helm_version=4.2.0
helm_home=$cache/helm-$helm_version
kubernetes=$root/tests/etcd/kubernetes/checks.sh
kubernetes_home=${KUBE_HOME:-$cache/kubernetes-${KUBE_VERSION:-1.34.3}}
test_dll=$root/tests/KvStore.Chart/bin/$configuration/net10.0/KvStore.Chart.dll
PATH=$PATH:/usr/sbin:/sbin:$root/artifacts/monitoring/bin
skip() { echo "skipped chart: $*"; exit 0; }

case "$*" in "" | --full | --cert-manager | --failover | --lint | --install) ;; *) sed -n '4,9s/^# //p' "$0" >&2; exit 2 ;; esac
if ! "$kubernetes" --installed || [ ! -x "$helm_home/bin/helm" ]; then
  command -v micromamba >/dev/null || skip "Kubernetes and Helm are installed from conda-forge with micromamba, which is not on the PATH"
  if [ "$*" != --install ]; then
    [ "${KVSTORE_REQUIRE_INTEROP:-}" != 1 ] || fail "Kubernetes or Helm is missing"
    skip "Kubernetes or Helm is missing (tests/scripts/chart.sh --install)"
  fi
  "$kubernetes" --install
  [ -x "$helm_home/bin/helm" ] || micromamba create -y -q -p "$helm_home" -c conda-forge "kubernetes-helm=$helm_version"
fi
[ "$*" != --install ] || exit 0
[ "$*" != --lint ] || exec "$helm_home/bin/helm" lint --strict "$root/config/helm/kvstore"

if [ -z "${KVSTORE_IN_CHART_TEST:-}" ]; then
  for program in ip unshare nsenter chroot openssl; do command -v $program >/dev/null || skip "$program is missing"; done
  [ "$(id -u)" -eq 0 ] && unshare --mount --net true 2>/dev/null || skip "only root can make the namespaces of pods"
  [ "$*" != --failover ] || command -v weed >/dev/null || skip "weed is missing (tests/scripts/monitoring/install-tools.sh)"
  build_product
  if [ "${KV_PROGRAMS:-}" != solution ] && stale "$test_dll" "$root/tests/KvStore.Chart"; then build tests/KvStore.Chart; touch "$test_dll"; fi
  KVSTORE_IN_CHART_TEST=1 exec unshare --mount --net --propagation private bash "$0" "$@"
fi
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY "${!KVSTORE_@}" "${!KVCTL_@}" "${!HELM_@}" "${!KUBERNETES_@}"

home=$(mktemp -d) image=$home/image
clean_up() {
  local status=$?
  # shellcheck disable=SC2046
  { kill -9 $(jobs -p); wait; } 2>/dev/null || true
  [ $status -eq 0 ] || tail -n 10 "$home"/logs/* | cut -c 1-300
  # The image has this machine's system directories mounted, so it must be unmounted before anything is deleted.
  ! mountpoint -q "$image" || umount -l "$image"
  rm -rf --one-file-system "$home"
}
trap clean_up EXIT
trap 'exit 1' INT TERM
mkdir "$home"/{bin,certs,exec,image,logs}

# API servers have 10.88.0.1, pods have 10.88.N.2, and services have 10.96.SITE.N. Names resolve only through a file.
ip link set lo up
ip address add 10.88.0.1/32 dev lo
ip route add local 10.96.0.0/16 dev lo
echo 1 >/proc/sys/net/ipv4/ip_forward
mkdir -p /run/netns
mount -t tmpfs netns /run/netns
echo "127.0.0.1 localhost" >"$home/hosts"
printf 'passwd: files\ngroup: files\nhosts: files\n' >"$home/nsswitch.conf"
mount --bind "$home/hosts" /etc/hosts
mount --bind "$home/nsswitch.conf" /etc/nsswitch.conf

# The image consists of this machine's system directories and the programs. The pods' user cannot write to it.
mount -t tmpfs -o mode=755 image "$image"
for folder in usr etc dev proc sys bin sbin lib lib64; do
  if [ -L /$folder ]; then cp -a /$folder "$image"; elif [ -d /$folder ]; then mkdir "$image/$folder"; mount --rbind /$folder "$image/$folder"; fi
done
mkdir -p "$image/opt/kvstore/bin" "$image/opt/dotnet"
cp -rf "$(dirname "$server")"/. "$(dirname "$kvctl")"/. "$image/opt/kvstore/bin"
mount --bind "$DOTNET_ROOT" "$image/opt/dotnet"

# This kubectl wrapper runs `kubectl exec TARGET -- COMMAND` directly in the container, because the real command needs a
# kubelet's streaming server.
cat >"$home/bin/kubectl" <<END
#!/bin/bash
[ "\$1" != exec ] || exec sh "$home/exec/\${2##*/}" "\${@:4}"
exec "$kubernetes_home/bin/kubectl" "\$@"
END
# This fake docker records which images were built and pushed. The fake kubelet runs only those images.
cat >"$home/bin/docker" <<END
#!/bin/bash
case \$1 in
  build) echo "\$3" >>"$home/built" ;;
  push) grep -xF "\$2" "$home/built" >>"$home/pushed" ;;
  *) exit 2 ;;
esac
END
chmod +x "$home"/bin/*
export PATH=$home/bin:$helm_home/bin:$PATH KUBECONFIG=$home/kubeconfig-0 KUBECACHEDIR=$home/cache
export HELM_CACHE_HOME=$home/helm HELM_CONFIG_HOME=$home/helm HELM_DATA_HOME=$home/helm
openssl rand -hex 16 >"$home/token"
echo "$(cat "$home/token"),admin,admin,system:masters" >"$home/tokens.csv"
# certify NAME OPTION...: creates a key and a certificate. The pods' ca.crt contains only the intermediate CA, as in a
# cluster whose CA was issued by a company's root CA.
certify() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" \
    -keyout "$home/certs/$1.key" -out "$home/certs/$1.crt" "${@:2}" 2>/dev/null
}
certify root
certify intermediate -CA "$home/certs/root.crt" -CAkey "$home/certs/root.key"
certify apiserver -CA "$home/certs/intermediate.crt" -CAkey "$home/certs/intermediate.key" \
  -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:10.88.0.1
cat "$home/certs/intermediate.crt" >>"$home/certs/apiserver.crt"

start() { "${@:2}" >"$home/logs/$1" 2>&1 </dev/null & }
# start_site NUMBER: starts the control plane of a Kubernetes cluster with its own issuer URL and signing key.
start_site() {
  local port=$((6443 + $1)) config=$home/kubeconfig-$1 key=$home/accounts-$1.key
  openssl genrsa -out "$key" 2048 2>/dev/null
  (umask 077; cat >"$config") <<END
apiVersion: v1
kind: Config
clusters: [{name: c, cluster: {server: "https://10.88.0.1:$port", certificate-authority: "$home/certs/root.crt"}}]
users: [{name: u, user: {token: "$(cat "$home/token")"}}]
contexts: [{name: c, context: {cluster: c, user: u}}]
current-context: c
END
  start "kube-apiserver-$1" "$kubernetes_home/bin/kube-apiserver" --etcd-servers http://127.0.0.1:7101 --etcd-prefix "/site-$1" \
    --bind-address 10.88.0.1 --advertise-address 10.88.0.1 --secure-port $port \
    --tls-cert-file "$home/certs/apiserver.crt" --tls-private-key-file "$home/certs/apiserver.key" \
    --endpoint-reconciler-type none --service-cluster-ip-range "10.96.$1.0/24" --disable-admission-plugins TaintNodesByCondition \
    --token-auth-file "$home/tokens.csv" --authorization-mode RBAC --service-account-issuer https://10.88.0.1:$port \
    --service-account-key-file "$key" --service-account-signing-key-file "$key"
  local api_server=$! controller=(--kubeconfig "$config" --secure-port 0 --leader-elect=false --kube-api-qps 200 --kube-api-burst 400)
  until kubectl --kubeconfig "$config" get --raw /readyz >/dev/null 2>&1; do
    kill -0 $api_server && [ $SECONDS -lt 600 ] || fail "The API server did not start."
    sleep 0.5
  done
  start "kube-scheduler-$1" "$kubernetes_home/bin/kube-scheduler" "${controller[@]}"
  start "kube-controller-manager-$1" "$kubernetes_home/bin/kube-controller-manager" "${controller[@]}" \
    --controllers statefulset,job,deployment,replicaset,disruption,garbagecollector,serviceaccount,root-ca-cert-publisher,pvc-protection \
    --root-ca-file "$home/certs/intermediate.crt" --flex-volume-plugin-dir "$home/plugins"
}
start store "$server" --DataDirectory "$home/store" --DataGroups 1 --BalanceNewCluster false
start_site 0
if [ "$*" = --failover ]; then
  start_s3 10.88.0.1 "$home/s3" "$home/logs/s3"
  start_site 1
fi

cd "$root"
dotnet "$test_dll" "$home" "$@"
