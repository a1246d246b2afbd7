#!/usr/bin/env bash
# Secures a plain-text three-node cluster and renews all its certificates, as the manual's security page describes.
# kvctl bench runs throughout, and no call may fail.
# It then rotates the CA.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
build_product
claim_cluster
cd "$directory"
trap 'kill $(jobs -p) 2>/dev/null || true; "$kvctl" local down --wipe >down 2>&1 || cat down; rm -rf "$directory"' EXIT
diagnose() { tail -n 20 ./*.out .kvstore/node-*/log; }
KVCTL_ENDPOINTS=${KVCTL_ENDPOINTS#http://}
declare -A loads

# key_of LENGTH: prints the first key that a kvctl bench load writes, which is "bench/" padded with zeros to LENGTH
# bytes. Each load uses a different key length, which identifies it.
key_of() { printf "%-$1s" bench/ | tr ' ' 0; }
writes() { "$kvctl" delete "$(key_of "$1")" >/dev/null 2>&1 || true; within 120 "$kvctl" get "$(key_of "$1")"; }

# begin_load LENGTH TRANSPORT: starts kvctl bench in the background, with keys of LENGTH bytes.
begin_load() {
  "$kvctl" bench "${every_range[@]}" --operations 100000000 --rate 100 --callers 2 --keys 4 --key-bytes "$1" \
    --transport "$2" --timeout 1m >"load-$1.out" 2>&1 &
  loads[$1]=$!
  writes "$1"
}

# end_load LENGTH NAME: stops the load and checks that it printed its result table, which it does only if no call
# failed.
end_load() {
  writes "$1"
  kill "${loads[$1]}"
  wait "${loads[$1]}" || true
  awk -v name="$2" '$1 == "put" && $2 > 0 { print "= " name ": " $2 " puts, none failed"; found = 1 }
    END { exit !found }' "load-$1.out" || fail "a call failed: $2"
}

restart_with() {
  for node in 1 2 3; do
    KVSTORE_Tls=$1 KVSTORE_TlsAuthorityFile=$PWD/certs/ca.crt KVSTORE_TlsCertificateFile=$PWD/certs/node-$node.crt \
      KVSTORE_TlsKeyFile=$PWD/certs/node-$node.key "$kvctl" local restart $node >restart.out 2>&1 || fail "node $node"
  done
}

# taken COUNT: true if every node has reloaded its certificate at least COUNT times.
taken() {
  for node in 1 2 3; do [ "$(grep -c 'New certificate' .kvstore/node-$node/log)" -ge "$1" ] || return; done
}

make_certificates() {
  "$kvctl" cert create ca --cluster shop --directory "$1"
  for node in 1 2 3; do "$kvctl" cert create node $node --directory "$1"; done
  "$kvctl" cert create client app --directory "$1"
} >/dev/null

"$kvctl" local up --base-port "$base_port" >up.out
make_certificates certs
begin_load 10 session
restart_with optional
export KVCTL_CA=certs/ca.crt KVCTL_CERT=certs/client-app.crt
begin_load 11 session
begin_load 12 unary
end_load 10 "plain text"
restart_with required
! KVCTL_CA='' KVCTL_CERT='' "$kvctl" put plain text >plain.out 2>&1 || fail "plain text is taken"
grep -q 'for TLS only' plain.out || fail "plain text is refused without the reason"
"$kvctl" cert renew >/dev/null
within 120 taken 1

cp -r certs old
make_certificates new
cat new/ca.crt >>certs/ca.crt
within 120 taken 2
cp new/node-* new/client-* certs/
within 120 taken 3
cp new/ca.* certs/
within 120 taken 4
! "$kvctl" --cert old/client-app.crt put old authority >old.out 2>&1 || fail "the old authority is trusted"

end_load 11 "TLS, Session"
end_load 12 "TLS, unary"
