# Sourced after lib.sh by the scripts that run a real etcd beside the KvStore cluster. They use the etcd on the PATH.
# shellcheck disable=SC2034,SC2154 # This file shares its variables with the scripts that source it.
[ "$mode" != install ] || install_debian etcd-server etcd-client
unset "${!ETCD_@}"

need_etcd() {
  local program
  for program in etcd etcdctl; do command -v $program >/dev/null || missing $program; done
  etcd_version=$(etcd --version | sed -n 's/^etcd Version: //p')
}

# eventually WHAT COMMAND...: retries the command until it succeeds, and fails after 90 seconds.
eventually() {
  local end=$((SECONDS + 90))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { tail -n 5 ./*.log; fail "timed out waiting until $1"; }
    sleep 0.3
  done
}

# ctl ENDPOINTS ARGUMENT...: runs etcdctl with timeouts that are long enough for a busy machine.
ctl() { etcdctl --dial-timeout 60s --command-timeout 60s --endpoints "$@"; }

# start_etcd NAME PORT [SNAPSHOT]: starts a single-member etcd, restored from SNAPSHOT if given. It listens for clients
# on PORT and for peers on PORT + 1. Sets the variable etcd to its process id.
start_etcd() {
  local client=http://127.0.0.1:$2 peer=http://127.0.0.1:$(($2 + 1)) utility
  local member=(--data-dir "$1.etcd" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer")
  if [ $# -gt 2 ]; then
    utility=$(command -v etcdutl || command -v etcdctl)
    { "$utility" snapshot status "$3" && "$utility" snapshot restore "$3" "${member[@]}"; } >"$1.log" 2>&1 ||
      { cat "$1.log"; fail "etcd does not accept $3"; }
  fi
  ETCD_UNSUPPORTED_ARCH=arm64 etcd "${member[@]}" --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --bcrypt-cost 4 >>"$1.log" 2>&1 &
  etcd=$!
  eventually "etcd is ready" grep 'ready to serve client requests' "$1.log"
}

revision_of() { ctl "$1" get none -w fields | sed -n 's/^"Revision" : //p'; }

# describe_store ENDPOINTS REVISION...: prints the keys now and at those revisions, the leases, the users and the roles.
describe_store() {
  local store=$1 revision name; shift
  for revision in 0 "$@"; do
    echo "at revision $revision:"
    # Keep the error message in the output, because both stores must refuse a compacted revision.
    { ctl "$store" get "" --from-key --rev "$revision" -w fields 2>&1 || true; } |
      grep -avE '^("(ClusterID|MemberID|RaftTerm)"|\{"level")'
  done
  for name in $(ctl "$store" lease list | tail -n +2 | sort); do
    ctl "$store" lease timetolive "$name" --keys -w fields | grep -E '^"(ID|GrantedTTL|Key)"' | sort
  done
  for name in $(ctl "$store" user list); do ctl "$store" user get "$name"; done
  # Skip the role root. KvStore and etcd 3.6 list its implicit permission, but older etcd versions do not.
  for name in $(ctl "$store" role list | sed /^root$/d); do ctl "$store" role get "$name"; done
}

# expect_same WHEN ENDPOINTS ENDPOINTS REVISION...: fails unless describe_store prints the same for both stores.
expect_same() {
  describe_store "$2" "${@:4}" >expected.txt
  describe_store "$3" "${@:4}" >actual.txt
  grep -qa '^"GrantedTTL"' expected.txt || fail "there are no leases to compare $1"
  diff -a expected.txt actual.txt | head -n 20 | cut -c 1-200 || fail "the stores differ $1"
}
