# Sourced by the etcd compatibility tests in tests/etcd, which are called proofs (see README.md). This file parses their
# arguments and starts their clusters.
proof=$(basename "$0" .sh)
# shellcheck source=tools/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
subject=$proof
unset "${!ETCDCTL_@}"
export no_proxy=127.0.0.1,localhost${no_proxy:+,$no_proxy}
export NO_PROXY=$no_proxy

case "$*" in
  "") mode=full ;;
  --quick) mode=quick ;;
  --install) mode=install ;;
  *) echo "usage: $0 [--quick | --install]" >&2; exit 2 ;;
esac

# skip REASON: exits from a proof that cannot run on this machine.
skip() { echo "skipped $proof: $*"; exit 0; }

# missing WHAT: skips the proof because a program is not installed, or fails it if KVSTORE_REQUIRE_INTEROP=1.
missing() {
  [ "${KVSTORE_REQUIRE_INTEROP:-}" != 1 ] || fail "$* is missing"
  skip "$* is missing (tools/dev/etcd-compatibility --install)"
}

# install_debian PACKAGE...: installs the packages that are missing, without starting their services.
install_debian() {
  local package absent=() status=0 policy=/usr/sbin/policy-rc.d
  for package in "$@"; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || absent+=("$package")
  done
  [ ${#absent[@]} -gt 0 ] || return 0
  if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
    echo "$proof needs these Debian packages, which only root can install: ${absent[*]}" >&2
    return 0
  fi
  if [ -e $policy ]; then policy=; else printf '#!/bin/sh\nexit 101\n' >$policy; chmod +x $policy; fi
  local install=(env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "${absent[@]}")
  "${install[@]}" || { apt-get update -q && "${install[@]}"; } || status=$?
  [ -z "$policy" ] || rm "$policy"
  return $status
}

kubernetes_checks=$root/tests/etcd/kubernetes/checks.sh

# need_kubernetes: with --install, installs Kubernetes and exits. Otherwise it exits from the proof if Kubernetes is
# missing.
need_kubernetes() {
  if "$kubernetes_checks" --installed; then
    [ $mode != install ] || exit 0
  elif ! command -v micromamba >/dev/null; then
    skip "Kubernetes is installed from conda-forge with micromamba, which is not on the PATH"
  elif [ $mode = install ]; then
    exec "$kubernetes_checks" --install
  else
    missing Kubernetes
  fi
}

# start_cluster [OPTION OF kvctl local up...]: starts three nodes in a new working directory. When the script exits, the
# nodes and its background jobs are stopped and the directory is deleted. Sets the variables base_port and endpoints
# (the nodes' URLs, separated by commas). The proof may use the ports base_port + 3 to base_port + 9 for other programs.
start_cluster() {
  build_product
  claim_cluster
  cd "$directory" || exit 1
  trap stop_cluster EXIT
  trap 'exit 1' INT TERM
  "$kvctl" local up --base-port "$base_port" "$@" >up.out 2>&1 || { cat up.out; fail "the cluster did not start"; }
  local scheme=http
  case " $* " in *" --secure "*) scheme=https; unset KVCTL_ENDPOINTS ;; esac
  endpoints=$scheme://127.0.0.1:$base_port,$scheme://127.0.0.1:$((base_port + 1)),$scheme://127.0.0.1:$((base_port + 2))
}

stop_cluster() {
  local status=$?
  # shellcheck disable=SC2046
  { kill $(jobs -p) && wait; } 2>/dev/null || true
  [ $status -eq 0 ] || tail -n 10 "$directory"/.kvstore/node-*/log
  (cd "$directory" && "$kvctl" local down --wipe >down.out 2>&1) || cat "$directory/down.out"
  rm -rf "$directory"
}

# check_kubernetes: runs the 21 checks of kubernetes/checks.sh against the cluster. A skipped check counts as failed.
check_kubernetes() {
  local summary status=0
  summary=$(KUBE_STRICT=1 KUBE_PORT=$((base_port + 9)) "$kubernetes_checks" "$endpoints") || status=$?
  echo "= $proof:${summary#kubernetes:}"
  return $status
}
