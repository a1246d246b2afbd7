#!/usr/bin/env bash
# Runs the repair and upgrade steps of the changelog of 0.9.0, as printed, on duplicates that a node of 0.8.0 accepted.
# That node was killed, so this build replays the faulty commits from its log. Its keyspace "shop" has these indexes:
#   users/ email     unique. users/1 and 2 are duplicates. users/3 lost its entry when its duplicate was deleted.
#                    users/6 kept its entry when its duplicate was deleted.
#   org/ login       unique per tenant. In acme, users/1 and 2 are duplicates, and users/3 lost its entry when its
#                    duplicate got another login. The tenant zeta has the login of those duplicates too.
#   staff/ email     unique. staff/1 and 2 are duplicates without an entry, because a third record was deleted.
#   bookings/ seat   not unique. bookings/1 and 2 have the same seat.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
command -v xz >/dev/null || { echo "skipped the duplicates of release 0.8.0: xz is not installed"; exit 0; }
build_product
claim_cluster
cd "$directory"
trap '{ kill -9 $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$directory"' EXIT

changelog=$root/changelog/0.9.0.md

diagnose() { tail -n 20 out err node.log; }

kvctl() { "$kvctl" --timeout 60s "$@"; }

start_node() {
  tar xJf "$root/tests/releases/0.8.0/duplicates.tar.xz" --no-same-owner
  export KVCTL_ENDPOINTS=http://127.0.0.1:$base_port
  KVSTORE_NodeId=1 KVSTORE_DataDirectory=$directory/node KVSTORE_Token=new KVSTORE_WalSegmentMebibytes=4 \
    KVSTORE_ClientAddress=127.0.0.1:$base_port KVSTORE_PeerAddress=127.0.0.1:$((base_port + 1)) \
    KVSTORE_HttpAddress=127.0.0.1:$((base_port + 2)) "$server" >node.log 2>&1 &
  within 120 kvctl index list --keyspace shop
}

# commands_of HEADING: prints the commands in that section of the changelog.
commands_of() { sed -nE "/^#+ $1\$/,/^#+ /p" "$changelog" | sed -nE 's/^ *(kvctl .*)/\1/p'; }

# run_section HEADING: each command must succeed, unless its comment names another exit code.
run_section() {
  local commands command expected
  mapfile -t commands < <(commands_of "$1")
  [ ${#commands[@]} -gt 0 ] || fail "$changelog has no commands under '$1'"

  for command in "${commands[@]}"; do
    expected=0
    [[ ! $command =~ \#\ exit\ code\ ([0-9]+) ]] || expected=${BASH_REMATCH[1]}
    exits_with "$expected" eval "$command"
    cat out err >>printed
  done
}

# problems FILE: prints the kind and the key of each problem in the output of verifications.
problems() { awk '$1 ~ /^(duplicate|missing|stale|invalid)$/ { print $1, $2 }' "$1" | paste -s -d ,; }

found() { kvctl index query "$@" --keys-only --keyspace shop | paste -s -d ' '; }

start_node

run_section "Find and repair duplicates"
same "$(problems printed)" "duplicate users/1,missing users/3,duplicate org/acme/users/1,missing org/acme/users/3,\
missing users/1,missing users/3,missing org/acme/users/1,missing org/acme/users/3" "the reported and repaired problems"
matches "$(cat printed)" "'bookings/1' is a duplicate of 'bookings/2'" "the failure of the temporary index"
same "$(found users/ email)" "users/1 users/3 users/6" "the records of the global index"
same "$(found org/ login)" "org/acme/users/1 org/acme/users/3 org/acme/users/4 org/zeta/users/1" \
  "the records of the per-tenant index"
exits_with 4 kvctl put users/9 '{"email":"bob@example.com"}' --keyspace shop
exits_with 4 kvctl put org/acme/users/9 '{"login":"ann"}' --keyspace shop

# Duplicates without an entry need the second pass that the changelog describes.
exits_with 1 kvctl index verify staff/ email --repair --keyspace shop
matches "$(problems out)" "^missing staff/[12],missing staff/[12]$" "the problems of the first pass"
exits_with 1 kvctl index verify staff/ email --keyspace shop
matches "$(problems out)" "^duplicate staff/[12]$" "the problems of the second pass"
exits_with 0 kvctl del staff/1 --keyspace shop
exits_with 0 kvctl index verify staff/ email --repair --keyspace shop
same "$(found staff/ email)" staff/2 "the records after the second pass"

run_section "Upgrade steps"
matches "$(cat out)" "cluster version (9|[1-9][0-9])" "the result of the upgrade"
echo "= $(commands_of "Find and repair duplicates" | wc -l) commands of the changelog have repaired the indexes"
