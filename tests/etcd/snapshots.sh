#!/usr/bin/env bash
# Keys, history, leases and users go from etcd to KvStore and back through snapshot files, with writes in between.
# quick: the whole proof
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
. "$(dirname "$0")/support/etcd.sh"
[ $mode != install ] || exit 0
need_etcd
KVSTORE_EtcdPasswordsWithoutTls=true KVSTORE_EtcdBcryptCost=4 start_cluster
first=http://127.0.0.1:$((base_port + 3)) second=http://127.0.0.1:$((base_port + 5))

# write ENDPOINTS NAME: makes the same writes on any store, and adds a user who may read only the keys under NAME.
write() {
  ctl "$1" put "$2/kept" one
  ctl "$1" put "$2/kept" two
  ctl "$1" put "$2/leased" value --lease "$lease"
  printf '\nput %s/txn/a 1\nput %s/txn/b 2\n\n\n' "$2" "$2" | ctl "$1" txn
  ctl "$1" del "$2/txn/" --prefix
  ctl "$1" role add "$2"
  ctl "$1" role grant-permission "$2" read "$2/" --prefix
  ctl "$1" user add "$2:password-$2"
  ctl "$1" user grant-role "$2" "$2"
} >/dev/null

# compare WHEN ENDPOINTS ENDPOINTS USER...: compares the two stores at every revision, and checks that each user can read
# but not write in the second store. WHEN describes the step in error messages.
compare() {
  local user
  expect_same "$1" "$2" "$3" $(seq "$(revision_of "$2")")
  for user in "${@:4}"; do
    [ "$(ETCDCTL_USER=$user:password-$user ctl "$3" get "$user/kept" --print-value-only)" = two ] ||
      fail "$user cannot read $1"
    ! ETCDCTL_USER=$user:password-$user ctl "$3" put "$user/kept" three 2>denied.txt || fail "$user can write $1"
    grep -q 'permission denied' denied.txt || { cat denied.txt; fail "the write of $user failed for another reason"; }
  done
}

start_etcd first $((base_port + 3))
lease=$(ctl "$first" lease grant 3600 | cut -d ' ' -f 2)
write "$first" old
ctl "$first" compaction 4 >/dev/null
write "$first" before
{ ctl "$first" role add root; ctl "$first" user add root:secret; ctl "$first" user grant-role root root; } >/dev/null
ctl "$first" auth enable >/dev/null
export ETCDCTL_USER=root:secret

ctl "$first" snapshot save etcd.db >save.log 2>&1
"$kvctl" etcd restore etcd.db >restore.log 2>&1 || { cat restore.log; fail "KvStore does not accept etcd's snapshot"; }
compare "after the restore into KvStore" "$first" "$endpoints" old before

for store in "$first" "$endpoints"; do write "$store" after; ctl "$store" compaction 8 >/dev/null; done
compare "after further writes" "$first" "$endpoints" after
ctl "$endpoints" put own value --lease "$(ctl "$endpoints" lease grant 7200 | cut -d ' ' -f 2)" >/dev/null

ctl "${endpoints##*,}" snapshot save kvstore.db >save.log 2>&1
start_etcd second $((base_port + 5)) kvstore.db
compare "after the restore into etcd" "$endpoints" "$second" old before after
for store in "$endpoints" "$second"; do write "$store" last; done
compare "after writes to the restored etcd" "$endpoints" "$second" last
echo "= etcd $etcd_version, $(revision_of "$second") revisions compared at 4 steps"
