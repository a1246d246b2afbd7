#!/usr/bin/env bash
# The commands, flags, JSON fields, exit codes, settings and metrics that kvctl and the server have gained since 0.6.0. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./kvctl.sh
# It starts single nodes of its own on three ports from KVCOMPAT_PORT (default 26300; peers +100, HTTP +200), and uses no others. Needs curl, gzip and iconv.
# It prints one line for each check, and exits with 1 if one failed.
set -u
here=$(cd "$(dirname "$0")" && pwd); K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-26300}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVCTL_TOKEN_FILE KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port KVCTL_HISTORY=/dev/null
export KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=2 KVSTORE_BalanceKeyspaceMebibytes=2GiB KVSTORE_BalanceUtilizationPercent=60
tmp=$(mktemp -d); cd "$tmp" || exit 1
finish() {
  { kill $(jobs -p); wait; for cluster in first second secure; do "$K" local down --wipe --directory $cluster; done; } >/dev/null 2>&1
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
any='.*' number='[0-9]+' time='[0-9]{4}-[0-9T:-]+Z'
web() { call "$1" "$KVCTL_ENDPOINTS/v1/$2" "${@:3}"; }
# metrics COUNT LINE: the facts are the first node's metrics without their labels. It waits for at most a minute, until COUNT of its lines match.
metrics() {
  local end=$((SECONDS + 60))
  until curl -s --noproxy '*' --max-time 30 "http://127.0.0.1:$((port + 200))/metrics" >page; sed -nE 's/^(kvstore_[a-z_]+)(\{.*\})? /\1=/p' page >facts; [ "$(grep -cxE "$2" page)" = "$1" ] || [ $SECONDS -gt $end ]; do sleep 1; done
}
# stored NAME KEY FACT…: the key's value is JSON with these facts.
stored() { run get "$2"; flatten <out >facts; holds "$1" "${@:3}"; }

check 'local up --print-server' 0 '.*KvStore.Server.*' local up --print-server
check 'local up, with the settings of balancing' 0 "$any" local up --nodes 1 --base-port "$port" --directory first
run cluster status -o json; holds 'cluster status: runtime' exit=0 '0.runtime=".+"'
soon '.*utilization=[0-9.Ee-]+' cluster balance -o json; holds 'cluster balance: utilization' exit=0 '.*utilization=[0-9.Ee-]+'

# Keyspaces with their own locks, and connection strings.
check 'keyspace create --own-locks' 0 "$any" keyspace create own --own-locks
run keyspace create shared; run keyspace create shared --own-locks --if-not-exists; holds 'it cannot be changed later' 'exit=[1-9]'
name=(lock report -- sh -c 'echo $KVCTL_LOCK')
check 'its lock names' 0 report@own --keyspace own "${name[@]}"
check 'those of other keyspaces' 0 report --keyspace shared "${name[@]}"
application="$KVCTL_ENDPOINTS;DefaultKeyspace=shared;Prefix=app/;LockScope=Keyspace"
check '--endpoints with a connection string' 0 "$any" put colour blue --endpoints "$application"
check 'its keyspace and prefix' 0 blue get app/colour --keyspace shared
KVCTL_ENDPOINTS=$application check 'KVCTL_ENDPOINTS with a connection string, and its lock scope' 0 app/report@shared "${name[@]}"
KVCTL_ENDPOINTS=$application check 'an option overrides it' 3 "$any" get colour --keyspace own
check '--endpoints refuses a password: 2' 2 "$any" get colour --endpoints "$KVCTL_ENDPOINTS;User=a;Password=b"

# Imports.
printf 'Customers\n\nid;name;credit;age;active;since;tags\n007;"Ada; ""A""";19,90;36;yes;2026-03-01 12:00:00+01;"[""a""]"\n8;NULL;;9007199254740993;f;;\n' >people.csv
csv=(--key 'people/{id}' --type credit:number --type age:integer --type active:boolean --type since:time --type tags:json --type name:text --decimal-comma --null NULL)
check 'import --dry-run, without a cluster' 0 2 import --file people.csv "${csv[@]}" --dry-run --endpoints "127.0.0.1:$((port + 2))"
check 'import --file --key --type --decimal-comma --null' 0 2 import --file people.csv "${csv[@]}"
stored 'its types' people/007 'id="007"' 'name="Ada; .+A.+"' credit=19.90 age=36 active=true 'since="2026-03-01T(12:00:00\+01:00|11:00:00Z)"' 'tags.0="a"'
stored 'its nulls' people/8 name=null credit=null age=9007199254740993 active=false since=null
printf 'id\tcity\n1\tKöln\n' | iconv -f UTF-8 -t UTF-16 | gzip >cities.gz; check 'gzip, UTF-16 and tabs' 0 1 import --file cities.gz --key 'cities/{city}'; stored 'its key' cities/Köln 'id="1"'
input=$'id:name\n1:a,b' check '--delimiter' 0 1 import --key 'colon/{id}' --delimiter :; stored 'its cells' colon/1 'name="a,b"'
input=$'id,n\n1,x' check 'a cell of another type: 1' 1 "$any" import --key 'bad/{id}' --type n:integer
input='[{"customer": {"id": 7}, "number": "a", "total": 0.10}]' check 'JSON records' 0 1 import --key 'orders/{customer.id}/{{{number}}}'; stored 'a nested field, and braces' 'orders/7/{a}' total=0.10
input='{"_id": {"$oid": "65f1"}, "n": {"$numberLong": "9007199254740993"}, "at": {"$date": "2026-03-01T00:00:00Z"}}' check '--extended-json' 0 1 import --key 'mongo/{_id}' --extended-json
stored 'its plain values' mongo/65f1 '_id="65f1"' n=9007199254740993 'at="2026-03-01T00:00:00Z"'
twice=$'{"id": 1, "n": 1}\n{"id": 1, "n": 2}'
input=$twice check 'a duplicate stops the import: 1' 1 "$any" import --key 'twice/{id}'
input=$twice check '--on-duplicate stop: 1' 1 "$any" import --key 'twice/{id}' --on-duplicate stop
input=$twice check '--on-duplicate first' 0 1 import --key 'first/{id}' --on-duplicate first; stored 'the first record' first/1 n=1
input=$twice check '--on-duplicate last' 0 "$number" import --key 'last/{id}' --on-duplicate last; stored 'the last record' last/1 n=2
input=$'{"key": "plain", "value": {"n": 1}}\n{"key": "plain", "value": {"n": 2}}' run import; holds 'without a template, a duplicate is a warning' exit=0 'err=.*plain.*'; stored 'a value that is JSON' plain n=2

# Indexes.
run put u/1 '{"email":"Straße@x","tags":["É"]}'; run put u/2 '{"email":"b@x","tags":[],"age":1}'
run index create u/ email --field /email --fold --required --unique -o json; holds 'index create --fold --required' exit=0 'state="ready"' records_left_out=0
run index create u/ tag --field '/tags:folded[]:required' -o json; holds 'the type folded, and :required' exit=0 records_left_out=1
run index create u/ typo --field /emial; holds 'an index that leaves out all records warns' exit=0 'err=.+'
check 'a folded lookup' 0 u/1 index query u/ email STRASSE@X --keys-only
check 'a folded duplicate: 4' 4 "$any" put u/3 '{"email":"strasse@x","tags":[]}'
check 'a missing field: 1' 1 "$any" put u/3 '{"email":"c@x"}'
run index list --left-out -o json; row index typo; holds 'index list --left-out' records_left_out=2
run index verify u/ tag -o json; holds 'index verify: records_left_out' exit=0 records_left_out=1

# Queues and metrics.
for n in 1 2; do web POST keyspaces/default/queues/mails/jobs -d $n; done; web POST keyspaces/default/queues/mails/take -d '{"ttlMs": 3600000, "waitMs": 50000}'
# The node counts the jobs periodically, so its first count of this queue can be older than the take.
metrics 2 'kvstore_queue_jobs\{.*state="(ready|running)".*\} 1'
holds 'the new metrics' 'kvstore_queue_oldest_job_seconds=[0-9.Ee-]+' kvstore_queue_jobs=1 kvstore_encryption_enabled=0 kvstore_runtime_info=1 kvstore_cluster_read_only=0 'kvstore_thread_busy_seconds_total=.+'
grep '^kvstore_queue_jobs{' page | grep 'keyspace="default"' | grep 'queue="mails"' | sed -E 's/.*state="([a-z]+)".* /\1=/' >facts; holds 'the labels of the jobs' ready=1 running=1 delayed=0 dead=0
run queue list -o json; holds 'queue list: running and age_seconds' exit=0 0.ready=2 0.running=1 '0.age_seconds=([0-9.]+|null)'
run queue show mails -o json; holds 'queue show: running and age_seconds' exit=0 running=1 'age_seconds=([0-9.]+|null)'

# A standby answers queries, and its primary is closed by hand after a promotion.
second=(--endpoints "127.0.0.1:$((port + 1))")
run local up --nodes 1 --base-port $((port + 1)) --directory second
timeout 600 "$K" backup run site --every 1s >backup.log 2>&1 &
timeout 600 "$K" standby run site "${second[@]}" >second.log 2>&1 &
run standby verify site "${second[@]}" --primary "$KVCTL_ENDPOINTS" --wait 100s
soon exit=0 index query u/ email STRASSE@X --keys-only "${second[@]}"; holds 'a standby answers a query' out=u/1
check 'standby promote' 0 "$any" standby promote site --yes "${second[@]}"
call GET "http://127.0.0.1:$((port + 1))/v1/nodes"; check 'standby close --successor' 0 "$any" standby close --successor "$(fact clusterId)"
check 'the replaced primary refuses a read: 1' 1 "$any" get plain
check 'it serves a stale one' 0 blue get app/colour --keyspace shared --consistency stale
check 'endpoints of both sites' 0 "$any" put moved 1 --endpoints "$KVCTL_ENDPOINTS,127.0.0.1:$((port + 1))"
for cluster in first second; do run local down --wipe --directory $cluster; done

# Issuers. The tokens in issuer/ were made for these checks and protect nothing. With --keys, no node calls the issuer.
KVCTL_ENDPOINTS=https://127.0.0.1:$port
run local up --secure --nodes 1 --base-port "$port" --directory secure
admin=(--profile secure/profile.json) ca=(--ca secure/certs/ca.crt) trust=(issuer trust sso --url https://issuer.test --keys "$here/issuer/keys.json" --audience kvstore)
run user init kvctl "${admin[@]}"; run role add app "${admin[@]}"; run role grant app readwrite --prefix app/ "${admin[@]}"
check 'issuer trust with several audiences and --accept-client-id' 0 "$any" "${trust[@]}" --audience api://kvstore --accept-client-id "${admin[@]}"
check '--discovery-url' 0 '.*--discovery-url.*' issuer trust --help
run issuer grant sso app --claim groups=shop "${admin[@]}"
run issuer list -o json "${admin[@]}"; holds 'issuer list' exit=0 '0.audience="kvstore"' '0.other_audiences="api://kvstore"' 0.accepts_client_id=true 0.discovery_url=null
for each in first second client; do check "the token $each" 0 "$any" put app/a 1 "${ca[@]}" --token-file "$here/issuer/$each"; done
check 'a client id beside another audience: 8' 8 "$any" get app/a "${ca[@]}" --token-file "$here/issuer/wrong"
check 'credentials in a connection string' 0 1 get a --endpoints "$KVCTL_ENDPOINTS;AuthorityFile=secure/certs/ca.crt;TokenFile=$here/issuer/first;Prefix=app/"
input='{"id": 1}' check 'import --key with a template and a private key' 0 1 import "${ca[@]}" --cert secure/certs/client-kvctl.crt --key secure/certs/client-kvctl.key --key 'app/{id}'

echo "$passed passed, $failed failed"
[ $failed = 0 ]
