#!/usr/bin/env bash
# The commands, flags, JSON fields and exit codes that kvctl has gained since 0.3.0. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./kvctl.sh
# It starts a cluster of its own on four ports from KVCOMPAT_PORT (default 14800; peers +100, HTTP +200), and uses no others.
# It prints one line for each check, and exits with 1 if one failed.
set -u
K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-14800}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port,$((port + 1)),$((port + 2))
export KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_EtcdPasswordsWithoutTls=true KVSTORE_SlowCallHistoryMilliseconds=1ms
tmp=$(mktemp -d); cd "$tmp" || exit 1
passed=0 failed=0
finish() {
  for node in 1 2 3 4; do "$K" local kill $node --directory regions; done >/dev/null 2>&1
  "$K" local down --directory regions >/dev/null 2>&1
  cd /; rm -rf "$tmp"
}
trap finish EXIT

# check NAME EXIT PATTERN ARGS…: runs kvctl; its exit code must be EXIT and its output match the extended regular expression, if there is one.
check() {
  local name=$1 code=$2 pattern=$3; shift 3
  timeout 120 "$K" --timeout 30s "$@" >out 2>err </dev/null
  judge "$name" "$code" "$pattern" $?
}
# fed INPUT NAME EXIT PATTERN ARGS…: the same with standard input.
fed() {
  local input=$1 name=$2 code=$3 pattern=$4; shift 4
  printf '%s' "$input" >in
  timeout 120 "$K" --timeout 30s "$@" >out 2>err <in
  judge "$name" "$code" "$pattern" $?
}
# json NAME FIELDS ARGS…: with -o json it ends with 0 and has each field. A field is a name, or an expression for name and value.
json() {
  local name=$1 fields=$2 got field; shift 2
  timeout 120 "$K" --timeout 30s "$@" -o json >out 2>err </dev/null; got=$?
  has "$name -o json" "$fields" $got
}
has() {
  local field pattern=
  set -f
  for field in $2; do
    case $field in *:*) field="\"${field%%:*}\": ?${field#*:}";; *) field="\"$field\":";; esac
    grep -qE -- "$field" out || { pattern=$field; break; }
  done
  set +f
  judge "$1" 0 "$pattern" "$3"
}
judge() {
  local name=$1 code=$2 pattern=$3 got=$4
  if [ "$got" != "$code" ]; then
    failed=$((failed + 1)); echo "FAIL  $name: exit code $got instead of $code: $(head -c 300 err | tr '\n' ' ')"
  elif [ -n "$pattern" ] && ! grep -qE -- "$pattern" out; then
    failed=$((failed + 1)); echo "FAIL  $name: no '$pattern' in: $(head -c 300 out | tr '\n' ' ')"
  else
    passed=$((passed + 1)); echo "ok    $name"
  fi
}
# soon NAME FIELDS ARGS…: the same as json, within 30 s. The command in $again runs before each attempt.
soon() {
  local end=$((SECONDS + 30))
  while ${again:-true} >/dev/null 2>&1; (json "$@") | grep -q '^FAIL' && [ $SECONDS -lt $end ]; do sleep 0.2; done
  json "$@"
}
# lacks NAME PATTERN: the last output does not match.
lacks() { ! grep -qE -- "$2" out; judge "$1" 0 '' $?; }
# prints NAME TEXT ARGS…: it exits with 0 and prints exactly these words.
prints() {
  local name=$1 text=$2 got; shift 2
  timeout 120 "$K" --timeout 30s "$@" >lines 2>err </dev/null; got=$?
  xargs <lines >out; judge "$name" 0 "^$text\$" $got
}
# refused NAME ARGS…: it fails at once. The manual names no exit code for these cases.
refused() {
  local name=$1; shift
  timeout 120 "$K" --timeout 30s "$@" >out 2>err </dev/null
  case $? in 1 | 2) judge "$name" 0 '' 0 ;; *) judge "$name" '1 or 2' '' $? ;; esac
}
number='[0-9]+'

# A local cluster with regions.
check 'local up --regions --round-trip --jitter' 0 '' local up --base-port $port --directory regions --regions eu,us,ap --round-trip 4ms --jitter 1ms
json 'node list has regions and memory' "region:\"eu\" region:\"us\" region:\"ap\" round_trips memory used_bytes:$number limit_bytes:$number level bytes_by_use" node list
KVSTORE_LOCAL_REGION=us check 'KVSTORE_LOCAL_REGION' 0 '' put user/1/name ada

# Placement policies.
"$K" keyspace create orders >/dev/null
json 'keyspace place, no policy' 'keyspace:"orders" leader_regions:null survive:"none" replicas:null read_regions:null placement:"none" violation:null' keyspace place orders
json 'keyspace place --leader-region --survive --wait' 'leader_regions:"us,eu" survive:"region" placement:"met" violation:null' keyspace place orders --leader-region us,eu --survive region --wait
json 'keyspace list has the placement' 'placement:"(met|violated)" placement:"none"' keyspace list
check 'keyspace place, too few nodes: 1' 1 '' keyspace place orders --survive region --replicas 5
check 'keyspace place, too few zones: 1' 1 '' keyspace place orders --leader-region eu --survive zone
check 'keyspace place --survive, an unknown goal: 2' 2 '' keyspace place orders --survive planet
check 'keyspace place, no such keyspace: 3' 3 '' keyspace place none --replicas 1
json 'a refused policy changes nothing' 'leader_regions:"us,eu" survive:"region"' keyspace place orders
json 'keyspace place --replicas --read-regions replaces the whole policy' 'leader_regions:"us" survive:"none" replicas:1\b read_regions:"ap"' keyspace place orders --leader-region us --replicas 1 --read-regions ap
json 'keyspace place --clear' 'leader_regions:null replicas:null placement:"none"' keyspace place orders --clear

# Reports.
again="$K bench put --prefix user/1/ --keys 1 --operations 100 --callers 2"
soon 'top --once --prefix --depth --limit --window' 'total sizes_complete nodes missing keys prefixes users clients contended_keys largest_prefixes keyspace:"default" key:"user/1/ prefix:"user/1/"
  hidden:false truncated:false client ops_per_second bytes_per_second lock_waits_per_second lock_wait_ms_per_second' top --once --prefix user/ --depth 1 --limit 5 --window 30s
soon 'slow --since --min --limit' "calls slow_disks held_locks nodes missing threshold_ms:1\b slow_calls:$number time node:$number group:$number operation batch_size keyspace key user client error
  total_ms queue_ms lock_wait_ms sync_ms replication_ms apply_ms other_ms lock cause" slow --since 1h --min 1ms --limit 0
again=
for order in operations bytes lock-wait; do check "top --sort $order" 0 '' top --once --sort $order; done
check 'top --sort, an unknown order: 2' 2 '' top --once --sort colour
check 'top --keyspace, no such keyspace: 3' 3 '' top --once --keyspace none
timeout 60 "$K" top --interval 100ms -o json 2>err </dev/null | grep -c -m 2 '"sizes_complete"' >out; judge 'top --interval repeats its report' 0 '^2$' 0
json 'slow --min' 'calls' slow --min 1h
lacks 'it omits the shorter calls' '"total_ms"'
json 'events --kind --node --group --since --until --limit' "events omitted:$number missing" events --kind election,move,membership,repair,stall,node,network --node 1 --group 0 --since 1h --until 2200-01-01T00:00:00Z --limit 1
json 'events --kind' "time kind:\"election\" node group:$number target_group message reported_by:$number omitted:0\b" events --kind election --limit 0
lacks 'it omits the other kinds' '"kind": ?"[^e]'
check 'events --kind, an unknown kind: 2' 2 '' events --kind weather
"$K" put private/key-of-ada value-of-ada >/dev/null
json 'debug bundle FILE' 'file:"incident.tar.gz" nodes:3\b missing_nodes:0\b' debug bundle incident.tar.gz
ls -l incident.tar.gz >out; judge 'only its owner can read the bundle' 0 '^-rw-------' $?
tar xzOf incident.tar.gz >out 2>err; judge 'the bundle has metrics' 0 'kvstore_' $?
lacks 'it has no key names and no values' 'of-ada|user/1/'
refused 'debug bundle, the file exists' debug bundle incident.tar.gz
check 'debug bundle without a name' 0 '' debug bundle
ls kvstore-debug-*.tar.gz >out 2>err; judge 'its default name' 0 '' $?

# Input.
fed $'\nput \'two words\' \'a\\tb "c"\'\n' 'txn with single quotes' 0 '' txn
check 'they are taken literally' 0 '^a\\tb "c"$' get 'two words'
fed $'{"key": "consul/a", "flags": 0, "value": "aGk="}\n{"key": "consul/b", "flags": 7, "value": "aG8="}\n' 'import of Consul items on separate lines' 0 '^2$' import
prints 'their values are decoded' 'consul/a hi consul/b ho' scan consul/
fed $'{"key": "typo/a", "value": "1"}\n{"key": "typo/b", "value": "2", "colour": "red"}\n' 'import of an unknown field: 1' 1 '' import
prints 'the entries before it were written' 'typo/a 1' scan typo/

# A snapshot of etcd 3.4.23: greeting = hello and then world, member = alive with a lease, and the user app with the role app.
base64 -d <<'SNAPSHOT' | gzip -d >snapshot.db
H4sIAAAAAAACA+3awWvTUBwH8DbpXNeNWUGxeNCR4xhr2m7LVvWgE9xBRDc6RJ01Ns8tmKYlSbsNEeZkeJAiCIJH8SQIevIw9LKLiF48igjOgyCM/g36Yn7tuuBsh8IqfD/j5eW3vLwkb1vhGxYIeELUVz/1VAV3
J+rVQmCrH6SD6r3UbyTHK7c/Dz8KAAAAAAAAAEDbCf5l/u+l/t33qeWFA0cXsaIAAAAAAAAA7Ueo95H6+4DHvLn5vo/ql/R+4BTVVd66eBul+nDQq09QfYFvOnk/TvUDvhF5/4HqjODNP1E7LnjjV6k+KXr/V1C7
vip613fHq4Zq5Zs9jFpy5rYfE6zvu+84engL0zmTrKzbesGkw6Ff3ysYzG51MpFWTi0WIyLfuBNkbGbtaILehgkOuRtJCAdzRsl2mNXqPL10I3TaNL8F/lypwaFB+QZb3H4Wsb4v87aPt4NUT/jqq1QfaTg9W9uL
hGctxhzdnI0KMaEv2N8xxwyjQEfF348T+4T+jvmCZWi19d8ctyfP8teYFQ3FQu5sqqGXmXz3bbXy8OPTlYzBVJu1ujRh6jORJ2vnX2md4fo00aXX61+6vSu1/BNzm7ugI2NKbjihpRRFzWnDsnpT0jUprYzICXlI
TqbGlNFkKjGWUuQBqciYlZk8Y0vpS9Kc4xTT8XgiqQzK/CuRTo7IclKaGZBMNc+ktKSx62rJcKQBKWfozHT+eGJCmrlF95+1WL5QZlqzv5U8c9SdPKu7fLmCaev898p0srqpsQUa0o2PUwAAAACAtib+w/x/jOop
X/6v+PL/OV/+r/jy/3Ff/r+8S/lf3J3839UwAaI/ov//EP0j+CQFAAAAAGh/IV/+C1L+62zI36d99ZXAZj5vGk5rUaNJstoyrNUAAwAAAAAAAAAtWbvz4r4Yq349u74kxuYvPl+ZjD+bXrU27r3RlrP733/7CZXd
4/IgUAAA
SNAPSHOT
head -c 10000 snapshot.db >truncated.db
check 'etcd restore, a truncated file: 1' 1 '' etcd restore truncated.db
json 'etcd restore' 'keyspace:"etcd" revision:4\b keys:2\b leases:1\b users:1\b roles:1\b' etcd restore snapshot.db
prints 'its keys' 'greeting world member alive' scan --keyspace etcd
prints 'its history' 'hello' get greeting --keyspace etcd --revision 2
"$K" keyspace create blue --etcd >/dev/null
json 'etcd restore --keyspace --skip-users' 'keyspace:"blue" keys:2\b users:0\b roles:0\b' etcd restore snapshot.db --keyspace blue --skip-users
"$K" keyspace create green --etcd >/dev/null
json 'etcd migrate --full-history' 'keyspace:"green" keys:2\b' etcd migrate --from http://127.0.0.1:$port --keyspace green --once --full-history

# These commands work only in the pods of the Helm chart, so only their options are checked.
options() { local command=$1 option; shift; check "kubernetes $command" 0 '' kubernetes "$command" --help; for option in "$@"; do judge "kubernetes $command $option" 0 "$option\b" 0; done; }
options prepare --replicas --issuer --client --cluster-domain
options roll
options renew --client --cluster-domain
options locate --zone-label --region-label

# A further node, and reports without a quorum.
check 'local add --region' 0 '' local add --region sa --directory regions
soon 'node list has the new region, and round trips' "region:\"sa\" peer:$number milliseconds:[0-9]" node list
for node in 2 3 4; do "$K" local kill $node --directory regions >/dev/null 2>&1; done
# missing NAME ARGS…: the report names a node that is down, and ends with code 5.
missing() { timeout 120 "$K" --timeout 5s "${@:2}" -o json >out 2>err </dev/null; judge "$1" 5 "\"address\": ?\"[^\"]*:$((port + 1))\"" $?; }
missing 'top, a node is missing: 5' top --once
missing 'slow, a node is missing: 5' slow
missing 'events, a node is missing: 5' events
has 'the fields of a missing node' 'node:2\b address cause detail kind:"election"' 0
json 'debug bundle without a quorum' 'nodes:1\b missing_nodes:3\b' debug bundle partial.tar.gz

echo "$passed passed, $failed failed"
[ $failed = 0 ]
