#!/usr/bin/env bash
# Two Kubernetes control planes run on one cluster at the same time, and do not see each other.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
need_kubernetes
build_product

# The wrapper makes each node also serve the keyspace "blue", on its client port plus 3.
wrapper=$(mktemp)
cat >"$wrapper" <<END
#!/bin/sh
port=\$(sed -n 's/.*"ClientAddress": *"[^"]*:\\([0-9]*\\)".*/\\1/p' "\$2" | head -n 1)
exec "$server" "\$@" --EtcdPorts "blue=\$((port + 3))"
END
chmod +x "$wrapper"
KVSTORE_SERVER=$wrapper start_cluster --secure
rm "$wrapper"

# The two users select their keyspaces in different ways. The user "blue" may access every keyspace, so the port that it
# connects to decides. The user "green" may access only the keyspace "green", so its permission decides.
certs=$PWD/.kvstore/certs
{
  for name in blue green; do "$kvctl" keyspace create $name --etcd; done
  "$kvctl" user init kvctl
  for name in blue green; do
    "$kvctl" role add $name
    "$kvctl" user add $name --role $name
    "$kvctl" cert create client $name --directory "$certs"
  done
  "$kvctl" role grant blue readwrite --keyspace '*' --all
  "$kvctl" role grant green readwrite --keyspace green --all
} >setup.out

# control_plane NAME PORT ENDPOINTS: runs the Kubernetes checks as the user NAME. Both control planes use the same keys,
# so each would fail if it saw the objects of the other.
control_plane() {
  ETCD_CACERT=$certs/ca.crt ETCD_CERT=$certs/client-$1.crt ETCD_KEY=$certs/client-$1.key \
    KUBE_STRICT=1 KUBE_PREFIX=/registry KUBE_PORT=$2 exec "$kubernetes_checks" "$3" >"$1.out" 2>"$1.err"
}
blue=https://127.0.0.1:$((base_port + 3)),https://127.0.0.1:$((base_port + 4)),https://127.0.0.1:$((base_port + 5))
control_plane blue $((base_port + 8)) "$blue" & blue_pid=$!
control_plane green $((base_port + 9)) "$endpoints" & green_pid=$!
status=0
wait $blue_pid || { cat blue.err; status=1; }
wait $green_pid || { cat green.err; status=1; }
for name in blue green; do echo "= $proof, $name:$(sed 's/^kubernetes://' $name.out)"; done
[ $status -eq 0 ] || fail "a control plane has failed its checks"

# Each control plane has created the namespace kube-system with its own uid.
for name in blue green; do
  "$kvctl" get --keyspace $name /registry/namespaces/kube-system >$name.namespace || fail "$name has no namespace"
done
! cmp -s blue.namespace green.namespace || fail "both control planes have the same namespace"
[ "$("$kvctl" scan --keyspace etcd --count)" = 0 ] || fail "a control plane has written to the keyspace etcd"
refusal=$(curl -sS --cacert "$certs/ca.crt" --cert "$certs/client-green.crt" --key "$certs/client-green.key" \
  -d '{"key":"AA==","range_end":"AA=="}' "${blue%%,*}/v3/kv/range")
[[ $refusal == *"permission denied"* ]] || fail "green can read blue: ${refusal:0:200}"
