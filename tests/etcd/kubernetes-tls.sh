#!/usr/bin/env bash
# A Kubernetes control plane connects with mutual TLS, as a user who may access only the keyspace etcd.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
need_kubernetes
start_cluster --secure
certs=$PWD/.kvstore/certs
{
  "$kvctl" user init kvctl
  "$kvctl" role add kubernetes
  "$kvctl" role grant kubernetes readwrite --keyspace etcd --all
  "$kvctl" user add kube-apiserver --role kubernetes
  "$kvctl" cert create client kube-apiserver --directory "$certs"
} >users.out
export ETCD_CACERT=$certs/ca.crt ETCD_CERT=$certs/client-kube-apiserver.crt ETCD_KEY=$certs/client-kube-apiserver.key
check_kubernetes
