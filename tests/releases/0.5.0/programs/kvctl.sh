#!/usr/bin/env bash
# The commands, flags, JSON fields, exit codes, settings and metrics that kvctl and the server have gained since 0.4.0. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./kvctl.sh
# It starts a cluster of its own on three ports from KVCOMPAT_PORT (default 26300; peers +100, HTTP +200), and uses no others. Needs curl.
# It prints one line for each check, and exits with 1 if one failed.
set -u
here=$(cd "$(dirname "$0")" && pwd); K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-26300}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port,$((port + 1)),$((port + 2)) KVCTL_HISTORY=/dev/null
export KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=2
export KVSTORE_HttpApiEnabled=true KVSTORE_CompressLogFiles=true KVSTORE_CompressBetweenRegions=true KVSTORE_RecordCacheMebibytes=32MiB KVSTORE_BackgroundRateMebibytesMax=100
tmp=$(mktemp -d); cd "$tmp" || exit 1
finish() {
  for node in 1 2 3; do "$K" local kill $node --directory cluster; done >/dev/null 2>&1
  "$K" local down --directory cluster >/dev/null 2>&1
  cd /; rm -rf "$tmp"
}
trap finish EXIT
. "$here/calls.sh"

# run ARGS…: runs kvctl with $input as its standard input. The facts are exit=…, out=… with all words of the output, err=…, and the values of JSON output.
run() {
  timeout 120 "$K" --timeout "${patience:-30s}" "$@" >out 2>err <<<"${input:-}"
  { echo "exit=$?"; echo "out=$(tr -s '[:space:]' ' ' <out | sed 's/ $//')"; echo "err=$(tr '\n' ' ' <err)"; [[ " $* " != *' -o json '* ]] || flatten <out; } >facts
}
# check NAME EXIT OUTPUT ARGS…: the exit code is EXIT, and the words of the output match the extended regular expression.
check() { run "${@:4}"; holds "$1" "exit=$2" "out=$3"; }
# soon FACT ARGS…: repeats the command for at most a minute, until it has that fact.
soon() { local end=$((SECONDS + 60)); until run "${@:2}"; grep -qxE -- "$1" facts || [ $SECONDS -gt $end ]; do sleep 0.3; done; }
# row FIELD VALUE: keeps only the facts of the first element of a list that has this value.
row() { local index; index=$(sed -nE "s/^([0-9]+)\.$1=\"?$2\"?\$/\1/p" facts | head -n 1); sed -i -nE "s/^${index:-none}\.//p" facts; }
any='.*' number='[0-9]+' hours='[0-9]{7}' db=http://127.0.0.1:$port/v1/keyspaces/default

check 'local up with the new settings' 0 "$any" local up --base-port "$port" --directory cluster --regions eu,us,ap
check 'help' 0 '.*scan.*' help
check 'version' 0 '.*[0-9]+\.[0-9]+\.[0-9]+.*' version
run set a 1; holds 'an unknown command names the right one' exit=2 'err=.*put.*'
run get --prefix a; holds 'get --prefix names scan' exit=2 'err=.*scan.*'

# Updates.
check 'update incr' 0 1 update incr seats
check 'update incr DELTA --min --max' 0 3 update incr seats 2 --min 0 --max 3
check 'update incr, out of bounds: 4' 4 "$any" update incr seats 1 --max 3
run update incr seats -1 -o json; holds 'update -o json' exit=0 'key="seats"' 'value="2"' changed=true "revision=$number"
check 'update min' 0 2 update min seats 5
check 'update max' 0 5 update max seats 5
check 'update put-next' 0 log/entry/00000000000000000001 update put-next log/last log/entry/ started
input=fed check 'update put-next, from standard input' 0 log/entry/00000000000000000002 update put-next log/last log/entry/ -
check 'update merge' 0 '\{"name":"Ann"\}' update merge user/7 '{"name":"Ann"}'
check 'update patch' 0 '\{"name":"Ann","age":41\}' update patch user/7 '[{"op":"add","path":"/age","value":41}]'
check 'update patch, a failed test: 4' 4 "$any" update patch user/7 '[{"op":"test","path":"/age","value":7}]'
check 'update incr, not an integer: 1' 1 "$any" update incr user/7
run update incr window --initial-ttl 1h; run update incr window --initial-ttl 100h; run get window -o json; holds 'update --initial-ttl, and ttl_ms of get' 'value="2"' "ttl_ms=$hours"
run update max timed 1 --ttl 1h
run lease grant 1h -o json; lease=$(fact lease)
run update incr member --lease "$lease"; run get member -o json; holds 'update --lease, and lease of get' "lease=\"$lease\""
run watch member --from-revision "$(fact mod_revision)" --count 1 -o json; holds 'lease of watch' exit=0 "lease=\"$lease\""
input=$'\nget member\nget timed' run txn --across-ranges -o json; holds 'update --ttl, and ttl_ms and lease of txn' exit=0 ".*\.lease=\"$lease\"" ".*\.ttl_ms=$hours"
export K; run lock job -- sh -c 'echo $KVCTL_FENCING_TOKEN'; old=$(fact out)
check 'update --fence' 0 1 lock job -- sh -c '"$K" update incr fenced --fence job:$KVCTL_FENCING_TOKEN'
check 'update --fence, an old token after the next acquisition: 7' 7 "$any" update incr fenced --fence "job:$old"

# Transactions.
check 'txn with int() and updates' 0 "$any" txn --across-ranges --when 'int(seats) < 10' --then 'incr seats -2 --min 0 --max 9' --then 'min t/min 4' --then 'max t/max 6 --ttl 1h' \
  --then 'put-next t/last t/entry/ one' --then "merge t/doc '{\"a\":1}' --initial-ttl 1h" --then "patch user/7 '[{\"op\":\"remove\",\"path\":\"/age\"}]'"
check 'its writes, by scan --prefix' 0 't/doc \{"a":1\} t/entry/0+1 one t/last 1 t/max 6 t/min 4' scan --prefix t/
check 'txn, a violated bound: 4' 4 "$any" txn --across-ranges --then 'put t/other 1' --then 'incr seats -9 --min 0'
check 'it has written nothing' 3 "$any" get t/other
check 'txn, an else branch without a comparison: 2' 2 "$any" txn --then 'put a 1' --else 'put a 2'
run export --prefix t/min; flatten <out >>facts; holds 'export --prefix' exit=0 'key="t/min"' 'value="4"'

# The shell and the list of locks.
input=$'put \'two words\' 1\nupdate incr \'two words\' 4\nget \'two words\'' check 'shell' 0 '(.* )?5 5' shell
input=$'get none\nput after 1' check 'shell stops at a failed command, with its exit code' 3 "$any" shell
check 'the later lines did not run' 3 "$any" get after
run lock listed --value me -- "$K" locks -o json; row lock listed; holds 'locks' 'holder=".+"' 'value="me"' "token=$number" waiting=0
for shell in bash zsh fish; do check "completion $shell" 0 '.*kvctl.*' completion $shell; done

# Queues: three dead letters, a delayed job and a ready one.
for n in 1 2 3; do
  call POST "$db/queues/mails/jobs" -d "dead $n"; call POST "$db/queues/mails/take" -d '{"waitMs": 50000, "ttlMs": 3600000}'
  call POST "$db/queues/mails/fail" -d "{\"receipt\": \"$(fact receipt)\", \"reason\": \"no ink\", \"maxAttempts\": 1}"
done
call POST "$db/queues/mails/jobs?notBeforeMs=7258118400000" -d later; call POST "$db/queues/mails/jobs" -d now
run queue list -o json; holds 'queue list' exit=0 length=1 '0.queue="mails"' 0.ready=1 0.delayed=1 0.dead_letters=3
run queue list --prefix other/ -o json; holds 'queue list --prefix' exit=0 length=0
run queue show mails -o json; holds 'queue show' exit=0 'queue="mails"' ready=1 delayed=1 dead_letters=3 'oldest_id="0*4"' oldest_attempts=0 'oldest_due="2200-01-01T00:00:00.*Z"' 'oldest_payload="later"'
check 'queue show, no such queue: 3' 3 "$any" queue show none
run queue dead-letters list mails --limit 2 -o json; holds 'queue dead-letters list --limit' exit=0 length=2 '0.id="0*1"' 0.attempts=1 '0.reason="no ink"' '0.payload="dead 1"'
check 'queue dead-letters requeue ID' 0 1 queue dead-letters requeue mails 1
check 'queue dead-letters delete, not a dead letter: 3' 3 "$any" queue dead-letters delete mails 1
check 'queue dead-letters delete ID' 0 1 queue dead-letters delete mails 00000000000000000002
run queue dead-letters requeue mails --all -o json; holds 'queue dead-letters requeue --all' exit=0 count=1
check 'queue dead-letters delete --all' 0 0 queue dead-letters delete mails --all

# A snapshot of etcd 3.4.23 at revision 4: greeting = hello and then world, and member = alive.
base64 -d <<'SNAPSHOT' | gzip -d >snapshot.db
H4sIAAAAAAACA+3awWvTUBwH8DbpXNeNWUGxeNCR4xhr2m7LVvWgE9xBRDc6RJ01Ns8tmKYlSbsNEeZkeJAiCIJH8SQIevIw9LKLiF48igjOgyCM/g36Yn7tuuBsh8IqfD/j5eW3vLwkb1vhGxYIeELUVz/1VAV3
J+rVQmCrH6SD6r3UbyTHK7c/Dz8KAAAAAAAAAEDbCf5l/u+l/t33qeWFA0cXsaIAAAAAAAAA7Ueo95H6+4DHvLn5vo/ql/R+4BTVVd66eBul+nDQq09QfYFvOnk/TvUDvhF5/4HqjODNP1E7LnjjV6k+KXr/V1C7
vip613fHq4Zq5Zs9jFpy5rYfE6zvu+84engL0zmTrKzbesGkw6Ff3ysYzG51MpFWTi0WIyLfuBNkbGbtaILehgkOuRtJCAdzRsl2mNXqPL10I3TaNL8F/lypwaFB+QZb3H4Wsb4v87aPt4NUT/jqq1QfaTg9W9uL
hGctxhzdnI0KMaEv2N8xxwyjQEfF348T+4T+jvmCZWi19d8ctyfP8teYFQ3FQu5sqqGXmXz3bbXy8OPTlYzBVJu1ujRh6jORJ2vnX2md4fo00aXX61+6vSu1/BNzm7ugI2NKbjihpRRFzWnDsnpT0jUprYzICXlI
TqbGlNFkKjGWUuQBqciYlZk8Y0vpS9Kc4xTT8XgiqQzK/CuRTo7IclKaGZBMNc+ktKSx62rJcKQBKWfozHT+eGJCmrlF95+1WL5QZlqzv5U8c9SdPKu7fLmCaev898p0srqpsQUa0o2PUwAAAACAtib+w/x/jOop
X/6v+PL/OV/+r/jy/3Ff/r+8S/lf3J3839UwAaI/ov//EP0j+CQFAAAAAGh/IV/+C1L+62zI36d99ZXAZj5vGk5rUaNJstoyrNUAAwAAAAAAAAAtWbvz4r4Yq349u74kxuYvPl+ZjD+bXrU27r3RlrP733/7CZXd
4/IgUAAA
SNAPSHOT
check 'etcd restore --bump-revision --mark-compacted' 0 "$any" etcd restore snapshot.db --skip-users --bump-revision 1000 --mark-compacted
call POST "http://127.0.0.1:$port/v3/kv/range" -d '{"key": "Z3JlZXRpbmc="}'; holds 'the revision is raised' 'header.revision="1004"' 'kvs.0.value="d29ybGQ="'
call POST "http://127.0.0.1:$port/v3/kv/range" -d '{"key": "Z3JlZXRpbmc=", "revision": 4}'; holds 'the history is compacted' code=11

# These commands work only in the pods of the Helm chart, so only their options are checked.
options() { local command=$1 option; shift; run kubernetes "$command" --help; for option in "$@"; do holds "kubernetes $command $option" exit=0 "out=.*$option\b.*"; done; }
options prepare --storage-size
options renew --propagation --issuer
options locate --release

# Memory and metrics.
run node list -o json; holds 'node list has the memory uses cache and calls' "0.memory.bytes_by_use.cache=$number" "0.memory.bytes_by_use.calls=$number"
curl -s --noproxy '*' --max-time 30 "http://127.0.0.1:$((port + 200))/metrics" >facts
for metric in record_cache_hits_total record_cache_misses_total log_compression_pending_bytes log_compression_saved_bytes_total checkpoint_waits_total reclamations_total \
  keyspace_unavailable peer_compression_saved_bytes_total; do holds "the metric kvstore_$metric" "# TYPE kvstore_${metric%_total}(_total)? .*"; done
holds 'the memory use cache' 'kvstore_memory_used_bytes\{.*use="cache".*'

# A keyspace whose only replica is lost.
run keyspace create cache; run keyspace place cache --leader-region ap --replicas 1 --wait; run put kept 1 --keyspace cache; run backup create backups
run local kill 3 --directory cluster
soon '.*state="unavailable"' keyspace list -o json; row keyspace cache; holds 'keyspace list, an unavailable keyspace' 'state="unavailable"'
patience=5s run backup create refused; holds 'a backup of everything fails' 'exit=[1-9]'
check 'backup create --allow-partial' 0 "$any" backup create partial --allow-partial
run backup list partial -o json; holds 'backup list, a partial backup' exit=0 '0.state="partial"' '0.missing="cache"'
check 'cluster recover --lost --abandon' 0 "$any" cluster recover --lost 3 --abandon cache --yes
check 'its keys read as missing' 3 "$any" get kept --keyspace cache
check 'they can be restored' 0 "$any" restore backups --keyspace cache --prefix ''
check 'the restored key' 0 1 get kept --keyspace cache

echo "$passed passed, $failed failed"
[ $failed = 0 ]
