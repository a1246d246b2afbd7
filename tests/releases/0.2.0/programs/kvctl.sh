#!/usr/bin/env bash
# The commands, flags, JSON fields and exit codes that kvctl has gained since 0.1.0: later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./kvctl.sh
# It starts clusters of its own, one after the other, on five ports from KVCOMPAT_PORT (default 14800; peers +100, HTTP +200), and uses no other.
# One line a check; ends with 1 if one failed.
set -u
K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-14800}
unset KVCTL_ENDPOINTS KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD
export K KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64
tmp=$(mktemp -d); cd "$tmp" || exit 1
passed=0 failed=0 running=
finish() {
  [ -z "$running" ] || kill "$running" 2>/dev/null
  for d in plain secure second; do [ ! -d $d ] || "$K" local down --directory $d >/dev/null 2>&1; done
  cd /; rm -rf "$tmp"
}
trap finish EXIT

# check NAME EXIT PATTERN ARGS…: runs kvctl; its exit code must be EXIT and its output match the extended regular expression, if there is one.
check() {
  local name=$1 code=$2 pattern=$3; shift 3
  timeout 60 "$K" "$@" >out 2>err </dev/null
  judge "$name" "$code" "$pattern" $?
}
# fed INPUT NAME EXIT PATTERN ARGS…: the same with standard input.
fed() {
  local input=$1 name=$2 code=$3 pattern=$4; shift 4
  printf '%s' "$input" >in
  timeout 60 "$K" "$@" >out 2>err <in
  judge "$name" "$code" "$pattern" $?
}
# json NAME FIELDS ARGS…: with -o json it ends with 0 and has each field. A field is a name, or an expression for name and value.
json() {
  local name=$1 fields=$2 got field; shift 2
  timeout 60 "$K" "$@" -o json >out 2>err </dev/null; got=$?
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
# soon NAME EXIT ARGS…: it comes to that exit code within 30 s.
soon() {
  local name=$1 code=$2 got end=$((SECONDS + 30)); shift 2
  while timeout 30 "$K" "$@" >out 2>err </dev/null; got=$?; [ $got != "$code" ] && [ $SECONDS -lt $end ]; do sleep 0.2; done
  judge "$name" "$code" '' $got
}
# start ARGS…: runs kvctl in the background until it has printed something. stop NAME PATTERN: ends that by a signal; exit code 0.
start() {
  local i
  : >started; "$K" "$@" >started 2>started.err </dev/null & running=$!
  for i in $(seq 300); do [ -s started ] && break; sleep 0.1; done
}
stop() {
  local got
  kill -TERM "$running"; wait "$running"; got=$?; running=
  cp started out; cp started.err err
  judge "$1" 0 "$2" $got
}
number='[0-9]+' moment='[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{8}Z'

# Certificates, without a cluster.
check 'cert create ca --cluster --days --directory' 0 'ca.crt' cert create ca --cluster shop --days 400 --directory made
check 'cert create ca, there is one: not 0' 1 '' cert create ca --directory made
json 'cert create node --host --days' 'certificate:".*node-1.crt" key:".*node-1.key" ends:"[0-9-]{10}"' cert create node 1 --host 10.0.0.1 --host kv1.example --days 30 --directory made
check 'cert create client --cluster' 0 'client-app.key' cert create client app --cluster shop --directory made
cp made/node-1.crt before.crt
check 'cert renew NAME --days' 0 'node-1.crt' cert renew node-1 --days 60 --directory made
! cmp -s before.crt made/node-1.crt; judge 'it is another certificate' 0 '' $?
json 'cert renew' 'certificate:".*client-app.crt" key ends' cert renew --directory made
check 'cert renew ca: 2' 2 '' cert renew ca --directory made
check 'cert create node 0: 2' 2 '' cert create node 0 --directory made
check 'cert create ca, into certs' 0 'certs/ca.crt' cert create ca

check 'local up' 0 'ready' local up --base-port $port --directory plain
export KVCTL_ENDPOINTS=http://127.0.0.1:$port,$((port + 1)),$((port + 2))

# Any bytes as keys, and what is data.
check 'put --key-encoding hex' 0 '^revision' put 62696e2fff00 one --key-encoding hex
check 'get --key-encoding base64' 0 '^one$' get YmluL/8A --key-encoding base64
check 'scan --key-encoding hex' 0 $'^62696e2fff00\tone$' scan 62696e2f --key-encoding hex
json 'scan of a key that is no text' 'key_base64:"YmluL/8A" value:"one"' scan bin/
check 'a key that is no hex: 2' 2 '' get xyz --key-encoding hex
check 'put of bytes as they are' 0 '^revision' put $'bin/\xfe' $'\xfd'
json 'get of them' 'key_base64:"YmluL/4=" value_base64:"/Q=="' get $'bin/\xfe'
check 'del --key-encoding utf8' 0 '^revision' del $'bin/\xfe' --key-encoding utf8
check '@daily is data' 0 '^revision' put data/1 @daily
check 'data behind --' 0 '^revision' put data/2 -- --value
check 'both are stored' 0 '^--value$' get data/2
check 'an unknown option: 2' 2 '' put data/3 --valeu

# Many keys at once.
for key in d/1 d/2 e/1 e/2 f/1 f/2 plain; do "$K" put $key v >/dev/null; done
check 'del --prefix' 0 '^2$' del --prefix d/
check 'del --prefix, nothing there' 0 '^0$' del --prefix d/
json 'del --start --end' 'deleted:3\b' del --start e/ --end f/2
check 'del KEY and --prefix: 2' 2 '' del plain --prefix f/
check 'export PREFIX' 0 '^\{"key":"f/2","value":"v"[,}]' export f/
check 'export of bytes' 0 '"key_base64":"YmluL/8A"' export bin/
fed $'{"key":"i/1","value":"a"}\n{"key_base64":"aS8y","value_base64":"/w=="}\n{"keyspace":"etcd","key":"i/3","value":"c"}\n' 'import' 0 '^3$' import
check 'a line names its keyspace' 0 '^c$' get i/3 --keyspace etcd
check 'export --all-keyspaces' 0 '"keyspace":"etcd".*"key":"i/3"' export --all-keyspaces
fed '{"header":{"revision":5},"kvs":[{"key":"L2EvYg==","create_revision":2,"mod_revision":2,"version":1,"value":"eA=="}],"count":1}' "import of etcd's JSON --keyspace -o json" 0 '"imported": ?1\b' import --keyspace etcd -o json
check 'its key is there' 0 '^x$' get /a/b --keyspace etcd
fed $'{"key":"i/4","value":"d"}\nnonsense\n' 'import of a bad line: 1' 1 '' import
check 'what stands before it is written' 0 '^d$' get i/4
check 'del --all --keyspace' 0 '^2$' del --all --keyspace etcd

# Commands under a lock or a leadership.
check 'elect -- command' 0 '^me$' elect boss me -- sh -c '"$K" put led/1 x --fence boss:$KVCTL_FENCING_TOKEN && "$K" elect leader boss'
check 'elect returns the exit code of its command' 4 '' elect boss me -- sh -c 'exit 4'
check 'a lost lock ends its command: 9' 9 '' lock lost --ttl 2s -- sh -c 'for l in $("$K" lease list | grep -E "^[0-9a-f]+$"); do "$K" lease revoke $l; done; sleep 30'

# Backups.
head -c 32 /dev/urandom | base64 >backup.key; head -c 32 /dev/urandom | base64 >other.key
"$K" put user/1 ada >/dev/null; "$K" put user/2 bob >/dev/null
check 'backup create --keyspaces --rate' 0 '^open/.' backup create open --keyspaces default --rate 50
one=$(cat out)
json 'backup create --key-file' "backup keys:$number bytes:$number" backup create sealed --key-file backup.key
json 'backup list' "backup state:\"whole\" started:\"$moment\" finished:\"$moment\" keys:$number bytes:$number keyspaces:\"default\"" backup list open
check 'backup list, encrypted' 0 'encrypted' backup list sealed
json 'backup show' "keyspace:\"default\" range:$number at:\"$moment\" revision:$number keys:$number bytes:$number" backup show sealed --key-file backup.key
check "backup verify of a backup's own folder" 0 '^open/.' backup verify "$one"
json 'backup verify --key-file' 'backup keys bytes' backup verify sealed --key-file backup.key
check 'backup verify, another key: 2' 2 '' backup verify sealed --key-file other.key
check 'backup verify, checksums alone without the key' 0 '^sealed/.' backup verify sealed
mkdir empty; check 'backup show, there is none: 3' 3 '' backup show empty
cp -r open damaged; for file in damaged/*/000001.jsonl.zst; do echo x >>"$file"; done
check 'backup verify, damaged: 1' 1 '' backup verify damaged
check 'restore --prefix, the place is not empty: 1' 1 '' restore open --prefix user/
"$K" del --prefix user/ >/dev/null
check 'restore --prefix --key-file' 0 '^2$' restore sealed --prefix user/ --key-file backup.key
json 'restore --prefix --as --into' 'restored:2\b' restore "$one" --prefix user/ --as old/ --into etcd
check 'the keys are there' 0 $'^old/2\tbob$' scan old/ --keyspace etcd
check 'restore --as without --prefix: 2' 2 '' restore open --as x/
check 'restore of all, the cluster is not empty: 1' 1 '' restore open

start backup run log --every 200ms --full-every 12h --keep-for 7d --keyspaces default --rate 50 --key-file backup.key
"$K" put user/1 grace >/dev/null
sleep 1.1; before=$(date -u +%FT%TZ); sleep 0.1
"$K" put user/1 mistake >/dev/null
soon 'restore --at' 0 restore log --at "$before" --prefix user/ --as then/ --key-file backup.key
check 'as it was at that second' 0 '^grace$' get then/1
stop 'backup run, then a signal' "^$moment$"
json 'backup show of a running one' "from:\"$moment\" until:\"$moment\" keyspaces:\"default\" name" backup show log --key-file backup.key
name=$(grep -oE '"name": ?"[^"]+"' out | head -1 | cut -d'"' -f4)
check 'backup verify of a running one' 0 '' backup verify log --key-file backup.key
check 'restore --at, not covered: 3' 3 '' restore log --at 2020-01-01T00:00:00Z --prefix user/ --as never/ --key-file backup.key
check 'restore --at, no time: 2' 2 '' restore log --at noon --prefix user/ --as never/ --key-file backup.key
check 'backup stop' 0 '' backup stop log
check 'backup stop --name, stopped already: 3' 3 '' backup stop --name "$name"
check 'backup stop of nothing: 2' 2 '' backup stop
"$K" backup create open >/dev/null
json 'backup prune --keep' "removed:\"${one#open/}\"" backup prune open --keep 1
check 'backup prune --keep-for' 0 '' backup prune open --keep-for 7d
check 'backup prune, nothing said: 2' 2 '' backup prune open

# Nodes that come and go.
json 'node list' "node:1\b client_address peer_address zone state:\"active\" replicas:$number leaders:$number" node list
json 'group list' "group leader term nodes ranges replicas:3\b healthy:$number" group list
json 'cluster status' "node address state leads replicas keys wal_bytes uptime_s release newest_cluster_version:$number" cluster status
json 'cluster upgrade --dry-run' "node release newest_cluster_version:$number" cluster upgrade --dry-run
check 'cluster upgrade' 0 '^cluster version [0-9]+$' cluster upgrade
json 'cluster upgrade' "cluster_version:$number" cluster upgrade
check 'node drain, no node to take its replicas: 1' 1 '' node drain 2
check 'node drain, no such node: 3' 3 '' node drain 99
check 'node remove, not drained: 1' 1 '' node remove 2
check 'node replace, it is alive: 1' 1 '' node replace 2
check 'cluster recover, the node is alive: 1' 1 '' cluster recover --lost 3 --yes
check 'cluster recover without --lost: 2' 2 '' cluster recover
check 'replica reseed, no such group: 3' 3 '' replica reseed 2 999
check 'replica reseed' 0 '' replica reseed 2 1
check 'local add' 0 '' local add --directory plain
check 'node drain --no-wait' 0 '' node drain 2 --no-wait
json 'node list of a node that is drained' 'state:"draining"' node list
check 'node undrain' 0 '' node undrain 2
check 'node drain' 0 '' node drain 2
check 'node remove' 0 '' node remove 2
json 'node add' "node:5\b client_address:\"127.0.0.1:$((port + 4))\" peer_address" node add 127.0.0.1:$((port + 4)) 127.0.0.1:$((port + 104))
json 'node list of a node that is yet to start' 'state:"expected"' node list
check 'node remove --no-wait' 0 '' node remove 5 --no-wait
for _ in $(seq 150); do "$K" node list -o json | grep -qE '"node": ?5\b' || break; sleep 0.2; done
check 'node undrain, it has left: 3' 3 '' node undrain 5
"$K" local kill 3 --directory plain >/dev/null 2>&1; rm -r plain/node-3
check 'local restart with a lost disk' 0 '' local restart 3 --directory plain
check 'node replace' 0 '' node replace 3
for node in 2 3 4; do "$K" local kill $node --directory plain >/dev/null 2>&1; done
json 'cluster recover, the plan alone' 'group does keys committed log_end whole_until lost_at_most' cluster recover --lost 3,4
check 'cluster recover --lost --yes' 0 '' cluster recover --lost 3,4 --yes
check 'the survivor serves' 0 '^grace$' get then/1
json 'node list of lost nodes' 'state:"lost"' node list
check 'local down' 0 '' local down --directory plain --wipe
unset KVCTL_ENDPOINTS

# TLS, users and roles.
check 'local up --secure' 0 'ready' local up --secure --nodes 1 --base-port $port --directory secure
at=(--endpoints 127.0.0.1:$port --ca secure/certs/ca.crt)
check '--ca --cert --key' 0 '^revision' put greeting hello "${at[@]}" --cert secure/certs/client-kvctl.crt --key secure/certs/client-kvctl.key
KVCTL_ENDPOINTS=127.0.0.1:$port KVCTL_CA=secure/certs/ca.crt KVCTL_CERT=secure/certs/client-kvctl.crt KVCTL_KEY=secure/certs/client-kvctl.key \
  check 'KVCTL_CA, KVCTL_CERT, KVCTL_KEY' 0 '^hello$' get greeting
check '--profile' 0 '^hello$' get greeting --profile secure/profile.json
check 'no certificate: 8' 8 '' get greeting "${at[@]}"
export KVCTL_PROFILE=secure/profile.json
check 'user whoami, no users: 3' 3 '' user whoami
fed $'the first password\n' 'user init --with-password' 0 '' user init kvctl --with-password
check 'user init again: 1' 1 '' user init other
json 'user whoami' 'user:"kvctl" roles:"admin" password:true' user whoami
check 'role add' 0 '' role add app
check 'role grant --prefix' 0 '' role grant app readwrite --prefix app/
check 'role grant --only' 0 '' role grant app read --only health
check 'role grant --start --end' 0 '' role grant app write --start w1 --end w5
check 'role grant --locks' 0 '' role grant app readwrite --locks app/
check 'role grant --all --keyspace' 0 '' role grant app read --all --keyspace etcd
check 'role add, another' 0 '' role add operator
for on in cluster users backups metrics; do check "role grant admin --on $on" 0 '' role grant operator admin --on $on; done
check "role grant --keyspace '*'" 0 '' role grant operator read --all --keyspace '*'
check 'role revoke admin --on' 0 '' role revoke operator admin --on users
check 'role grant, no keys named: 2' 2 '' role grant app read
check 'role grant, no such role: 3' 3 '' role grant nobody read --all
json 'role list' 'role:"app" right:"readwrite" on:"default" start:"app/" end:"app0" start:"lock/app/" right:"admin" on:"backups"' role list
echo 'a password for app' >app.password
fed "$(cat app.password)" 'user add --role --with-password' 0 '' user add app --role app --with-password
check 'user add' 0 '' user add ops
check 'user grant' 0 '' user grant ops operator
json 'user list' 'user:"ops" roles:"operator" password:false' user list
app=(--user app --password-file app.password)
check '--user --password-file' 0 '^revision' put app/colour blue "${app[@]}"
KVCTL_USER=app KVCTL_PASSWORD='a password for app' check 'KVCTL_USER, KVCTL_PASSWORD' 0 '^app ' user whoami
echo "{\"Endpoints\": \"127.0.0.1:$port\", \"AuthorityFile\": \"secure/certs/ca.crt\", \"User\": \"app\", \"PasswordFile\": \"app.password\"}" >app.json
check 'a profile with User and PasswordFile' 0 '^app ' user whoami --profile app.json
check 'a key of others: 8' 8 '' get greeting "${app[@]}"
check 'a scan beyond the keys of the user: 8' 8 '' scan "${app[@]}"
check 'write without read' 0 '^revision' put w2 x "${app[@]}"
check 'read without the right: 8' 8 '' get w2 "${app[@]}"
check 'a lock of the user' 0 '' lock app/job "${app[@]}" -- true
check 'a lock of others: 8' 8 '' lock job "${app[@]}" -- true
check 'administration without the right: 8' 8 '' user list "${app[@]}"
KVCTL_PASSWORD='not the password' check 'a wrong password: 8' 8 '' get app/colour --user app
"$K" cert create client ops --directory secure/certs >/dev/null
check 'a user by certificate' 0 '^ops ' user whoami --cert secure/certs/client-ops.crt
check 'backup create with admin on backups' 0 '^whole/.' backup create whole --key-file backup.key --cert secure/certs/client-ops.crt
fed $'the next password\n' 'user password' 0 '' user password app
soon 'the old password: 8' 8 get app/colour "${app[@]}"
KVCTL_PASSWORD='the next password' check 'the new password' 0 '^blue$' get app/colour --user app
check 'user password --none' 0 '' user password app --none
check "a node's certificate may do all" 0 '^app ' user list --cert secure/certs/node-1.crt
check 'role revoke --prefix' 0 '' role revoke app readwrite --prefix app/
check 'user revoke' 0 '' user revoke ops operator
check 'user revoke of the last administrator: 1' 1 '' user revoke kvctl admin
check 'user delete' 0 '' user delete ops
check 'user delete again: 3' 3 '' user delete ops
check 'role delete' 0 '' role delete operator

check 'local up --secure, a new cluster' 0 'ready' local up --secure --nodes 1 --base-port $((port + 1)) --directory second
export KVCTL_PROFILE=second/profile.json
check 'restore --users without' 0 '^3$' restore whole --users without --key-file backup.key
check 'there are no users yet: 3' 3 '' user whoami
check 'restore --users only' 0 '^0$' restore whole --users only --key-file backup.key
check 'keys, users and passwords are back' 0 '^blue$' get app/colour "${app[@]}"
check 'restore --users with --prefix: 2' 2 '' restore whole --users with --prefix app/ --key-file backup.key

echo "$passed passed, $failed failed"
[ $failed = 0 ]
