#!/usr/bin/env bash
# etcdctl and the stock clients for Python, Node.js and .NET work: keys, transactions, watches, leases and locks.
# quick: every client
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
clients=$root/tests/etcd/clients
# Debian's Python packages belong to Debian's interpreter, which need not be the first on the PATH.
python=/usr/bin/python3

if [ $mode = install ]; then
  install_debian etcd-client python3-etcd3 python3-etcd3gw
  command -v npm >/dev/null || install_debian nodejs npm
  ! command -v npm >/dev/null || (cd "$clients" && npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier)
  exit 0
fi
command -v etcdctl >/dev/null || missing etcdctl
$python -c 'import etcd3, etcd3gw' 2>/dev/null || missing "python3-etcd3 or python3-etcd3gw"
[ -d "$clients/node_modules/etcd3" ] || missing "npm's etcd3"

start_cluster
IFS=, read -ra addresses <<<"${endpoints//http:\/\//}"

# try NAME COMMAND...: runs a client's test program and reports its last output line, which lists the checks.
try() {
  timeout 120 "${@:2}" >client.out 2>client.err || { cat client.out client.err; fail "$1 failed"; }
  echo "= $1: $(tail -n 1 client.out)"
}

try etcdctl "$clients/etcdctl.sh" "$endpoints"
try python3-etcd3 $python "$clients/python_etcd3.py" "${addresses[0]}"
try python3-etcd3gw $python "$clients/python_etcd3gw.py" "${addresses[1]}"
try "etcd3 for Node.js" node "$clients/node-etcd3.js" "${addresses[@]}"
# Build the program outside the repository, so that the repository's build settings do not apply.
cp "$clients/DotnetEtcd.cs" .
dotnet build DotnetEtcd.cs --artifacts-path dotnet -o dotnet/out -v q -p:NuGetAudit=false \
  >build.out 2>&1 || { cat build.out; fail "the program for dotnet-etcd did not build"; }
try dotnet-etcd dotnet dotnet/out/DotnetEtcd.dll "$endpoints"
