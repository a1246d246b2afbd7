#!/usr/bin/env bash
# Every route of the HTTP API of 0.5.0, with its status codes, headers and JSON members. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./http.sh
# It starts clusters of its own, one after the other, on three ports from KVCOMPAT_PORT (default 26300; peers +100, HTTP +200), and uses no others. Needs curl.
# It prints one line for each check, and exits with 1 if one failed.
set -u
here=$(cd "$(dirname "$0")" && pwd); K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-26300}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=2
# A busy machine must not cause an election, after which the outcome of a write is unknown.
export KVSTORE_ElectionTimeoutMinMilliseconds=3s KVSTORE_ElectionTimeoutMaxMilliseconds=4s
tmp=$(mktemp -d); cd "$tmp" || exit 1
trap 'for cluster in plain secure; do "$K" local down --wipe --directory $cluster; done >/dev/null 2>&1; cd /; rm -rf "$tmp"' EXIT
. "$here/calls.sh"
k() { timeout 120 "$K" --timeout 30s "$@" >out 2>&1 || { echo "FAIL  kvctl $*: $(tail -n 3 out)"; echo "$passed passed, $((failed + 1)) failed"; exit 1; }; }
KVSTORE_ConsoleHosts=db.test k local up --base-port "$port" --directory plain
api=http://127.0.0.1:$port/v1; db=$api/keyspaces/default; db2=http://127.0.0.1:$((port + 1))/v1/keyspaces/default
hour=3600000 lease='"[0-9a-f]+"' json='header.content-type=application/json.*'

# The description: every statement of this release's document still holds, and no request needs more than it did.
statements() { grep -vE '(^|\.)(description|summary|length|minimum|maximum|maxLength)=|^(info|servers|openapi)[.=]' | sed -E 's/\.[0-9]{1,2}([.=])/\1/g' | LC_ALL=C sort -u; }
call GET "$api/openapi.json"; holds 'openapi.json' status=200 "$json" 'openapi="3\..*"'
statements <facts >now; flatten <"$here/openapi.json" | statements >before
requests='Fence|Condition|[A-Za-z]*Operation|Append|Update|Transaction|LeaseRequest|Claim|Release|Proclamation|TakeRequest|Completion|Failure|PermitRequest|Credentials'
{ LC_ALL=C comm -23 before now | sed 's/^/lost./'; LC_ALL=C comm -13 before now | grep -E "^components\.schemas\.($requests)\.required=" | sed 's/^/demanded./'; } >facts
holds 'it keeps all routes, parameters, responses and members' '!lost' '!demanded'

# Keys.
call PUT "$db/keys/shop/colour" --data-binary blue; holds 'PUT' status=204 "header.etag=$decimal"; first=$(fact header.etag)
call GET "$db2/keys/shop/colour"
holds 'GET through another node' status=200 body=blue "header.etag=\"$first\"" header.content-type=application/octet-stream "header.kvstore-create-revision=$first" header.kvstore-version=1 '!header.kvstore-lease' '!header.kvstore-ttl-ms'
call HEAD "$db/keys/shop/colour"; holds 'HEAD' status=200 "header.etag=\"$first\"" header.kvstore-version=1
call GET "$db/keys/shop/colour" -H "If-None-Match: \"$first\""; holds 'GET If-None-Match: 304' status=304
call GET "$db/keys/none"; problem 'a missing key: 404' 404 '[A-Z_]+' 'reason="KEY_NOT_FOUND"'
call HEAD "$db/keys/none"; holds 'HEAD of a missing key: 404' status=404
call GET "$api/keyspaces/none/keys/a"; problem 'a missing keyspace: 404' 404 '[A-Z_]+'
call PUT "$db/keys/shop/colour" -H "If-Match: \"$first\"" --data-binary red; holds 'PUT If-Match' status=204
call PUT "$db/keys/shop/colour" -H "If-Match: \"$first\"" --data-binary green; problem 'PUT with an old ETag: 412' 412 '[A-Z_]+'
call PUT "$db/keys/shop/colour" -H 'If-None-Match: *' --data-binary green; problem 'PUT If-None-Match on a key that exists: 412' 412 '[A-Z_]+'
call PUT "$db/keys/shop/size" -H 'If-None-Match: *' --data-binary 3; holds 'PUT If-None-Match on a missing key' status=204
call DELETE "$db/keys/shop/colour" -H "If-Match: \"$first\""; problem 'DELETE with an old ETag: 412' 412 '[A-Z_]+'
call GET "$db/keys/shop/colour?revision=$first"; holds 'GET revision' status=200 body=blue
for level in linearizable quorum follower; do call GET "$db2/keys/shop/colour?consistency=$level"; holds "GET consistency=$level" status=200 body=red; done
for level in 'bounded&maxStalenessMs=60000' stale; do call GET "$db2/count?prefix=shop/&consistency=$level"; holds "consistency=$level" status=200 'count=[0-2]'; done
call PUT "$db/keys/timed?ttlMs=$hour" --data-binary 1; call PUT "$db/keys/timed?keepTtl=true" --data-binary 2; call GET "$db/keys/timed"; holds 'ttlMs and keepTtl' body=2 'header.kvstore-ttl-ms=[0-9]{7}'
call DELETE "$db/keys/timed"; holds 'DELETE' status=200 "$json" deleted=1
call DELETE "$db/keys/timed"; holds 'DELETE of a missing key' status=200 deleted=0
call PUT "$db/keys/odd/a%20b%3F%25%C3%A9" --data-binary 1; call GET "$db/keys/b2RkL2EgYj8lw6k?keyEncoding=base64url"; holds 'a key in percent encoding and in base64url' status=200 body=1
printf '\xff\x00' >bytes; call PUT "$db/keys/b2RkLwD_?keyEncoding=base64url" --data-binary @bytes
call GET "$db/keys?prefix=b2RkLwA&keyEncoding=base64url"; holds 'bytes that are not text' items.length=1 'items.0.keyBase64="b2RkLwD/"' 'items.0.valueBase64="/wA="' '!items.0.key' '!items.0.value'
call GET "$db/keys/shop/colour?colour=red"; problem 'an unknown query parameter: 400' 400 INVALID_ARGUMENT
head -c 4000000 /dev/zero >large; call PUT "$db/keys/large" --data-binary @large; problem 'a value that is too large: 400 or 413' '(400|413)' '[A-Z_]+'
call GET "$db/keys/shop/colour" --http2-prior-knowledge; holds 'HTTP/2' status=200 body=red

# Updates.
call PATCH "$db/keys/stock" -d '{"increment":5}'; holds 'PATCH increment' status=200 "$json" 'key="stock"' 'value="5"' changed=true "header.etag=$decimal"
call PATCH "$db/keys/stock" -d '{"increment":"-9","min":0,"max":10}'; problem 'out of bounds: 409' 409 FAILED_PRECONDITION 'reason="OUT_OF_BOUNDS"' 'currentValue="5"'
call PATCH "$db/keys/stock" -d '{"keepMin":9}'; holds 'keepMin without a change' status=200 'value="5"' changed=false
call PATCH "$db/keys/stock?ttlMs=$hour" -d '{"keepMax":9}'; call GET "$db/keys/stock"; holds 'keepMax and ttlMs' body=9 'header.kvstore-ttl-ms=[0-9]{7}'
call PATCH "$db/keys/window" -d "{\"increment\":1,\"initialTtlMs\":$hour}"; call HEAD "$db/keys/window"; holds 'initialTtlMs' 'header.kvstore-ttl-ms=[0-9]{7}'
call PATCH "$db/keys/log/last" -d '{"append":{"prefix":"log/entry/","value":"a"}}'; holds 'append' status=200 'key="log/entry/00000000000000000001"' 'value="1"'
call PATCH "$db/keys/doc" -H 'Content-Type: application/merge-patch+json' -d '{"a":1,"b":[]}'; holds 'a merge patch' status=200 changed=true
call PATCH "$db/keys/doc" -H 'Content-Type: application/json-patch+json' -d '[{"op":"add","path":"/b/-","value":2}]'
call PATCH "$db/keys/doc" -d '{"mergePatch":{"a":null}}'; call GET "$db/keys/doc"; holds 'a JSON Patch, and the member mergePatch' 'body=\{"b":\[2\]\}'
call PATCH "$db/keys/doc" -d '{"jsonPatch":[{"op":"test","path":"/b","value":1}]}'; problem 'a failed test: 409' 409 FAILED_PRECONDITION 'reason="PATCH_TEST_FAILED"'
call PATCH "$db/keys/doc" -d '{"increment":1}'; problem 'not an integer: 409' 409 FAILED_PRECONDITION 'reason="NOT_AN_INTEGER"'
call PATCH "$db/keys/doc" -d '{"decrement":1}'; problem 'an unknown member: 400' 400 INVALID_ARGUMENT

# Lists.
for key in a b/1 b/2 c; do call PUT "$db/keys/list/$key" --data-binary "$key"; done
call GET "$db/keys?prefix=list/&limit=3"
holds 'a page' status=200 "$json" items.length=3 'items.0.key="list/a"' 'items.0.value="a"' "items.0.modRevision=$decimal" "items.0.createRevision=$decimal" 'items.0.version="1"' 'cursor=".+"' 'readToken=".+"'
call GET "$db2/keys?prefix=list/&limit=3&cursor=$(fact cursor)"; holds 'the last page, through another node' items.length=1 'items.0.key="list/c"' '!cursor'
call GET "$db/keys?start=list/b/&end=list/c&reverse=true&keysOnly=true"; holds 'start, end, reverse and keysOnly' items.length=2 'items.0.key="list/b/2"' '!items.0.value'
call GET "$db/keys?prefix=list/&delimiter=/"; holds 'delimiter' items.length=2 prefixes.length=1 'prefixes.0.prefix="list/b/"'
call GET "$db/count?prefix=list/"; holds 'count' status=200 "$json" count=4
call GET "$db/count?start=list/b/2&end=list/d"; holds 'count of an interval' count=2

# Transactions.
call POST "$db/transactions" -d '{"if": [{"key": "stock", "op": "ge", "integer": 2}, {"key": "list/a", "value": "a"}, {"key": "none", "exists": false}, {"prefix": "list/", "op": "lt", "version": "2"}, {"key": "none", "createRevision": 0}],
  "then": [{"update": {"key": "stock", "increment": -2}}, {"put": {"key": "orders/1", "valueBase64": "Mg==", "ttlMs": 3600000}}, {"get": {"prefix": "list/", "limit": 1, "reverse": true}}, {"delete": {"key": "window"}},
    {"transaction": {"if": [{"key": "list/a", "op": "ne", "value": "a"}], "else": [{"get": {"start": "list/b", "end": "list/c", "countOnly": true}}]}}]}'
holds 'a transaction' status=200 "$json" succeeded=true results.length=5 'results.0.key="stock"' 'results.0.value="7"' results.0.changed=true '!results.1' 'results.2.items.0.key="list/c"' results.2.more=true \
  results.3.deleted=1 results.4.succeeded=false results.4.results.0.count=2
call POST "$db/transactions" -d '{"if": [{"key": "orders/1", "modRevision": 0}], "then": [{"delete": {"prefix": "orders/"}}], "else": [{"get": {"key": "orders/1"}}]}'
holds 'its else branch' status=200 succeeded=false 'results.0.items.0.value="2"' 'results.0.items.0.ttlMs=[0-9]{7}'
call GET "$db/keys?prefix=list/"; read=$(fact readToken)
call POST "$db/transactions" -d "{\"if\": [{\"unchanged\": \"$read\"}], \"then\": [{\"put\": {\"key\": \"list/d\", \"value\": \"d\"}}]}"; holds 'unchanged' succeeded=true
call POST "$db/transactions" -d "{\"if\": [{\"unchanged\": \"$read\"}], \"then\": [{\"put\": {\"key\": \"list/e\", \"value\": \"e\"}}]}"; holds 'unchanged detects a new key' status=200 succeeded=false

# Watches.
meanwhile='curl -s --noproxy "*" -X PUT "$db/keys/list/a" --data-binary new' stream 1 change "$db/watch?prefix=list/&previous=true"
holds 'a watch' status=200 'header.content-type=text/event-stream.*' first=ready '1.id=.+' '1.changes.0.type="put"' '1.changes.0.entry.key="list/a"' '1.changes.0.entry.value="new"' '1.changes.0.previous.value="a"'; id=$(fact 1.id)
call DELETE "$db/keys/list/c"
stream 1 change "$db2/watch?prefix=list/" -H "Last-Event-ID: $id"
holds 'Last-Event-ID through another node' '1.changes.0.type="delete"' '1.changes.0.entry.key="list/c"' "1.changes.0.entry.modRevision=$decimal" '!1.changes.0.previous'
stream 1 change "$db/watch?prefix=list/&after=$read"; holds 'a watch after a readToken' '1.changes.0.entry.key="list/d"'
stream 1 change "$db/watch?key=shop/colour&fromRevision=$first"; holds 'a watch of a key with fromRevision' '1.changes.0.entry.value="blue"'
stream 1 progress "$db/watch?start=quiet/a&end=quiet/b"; holds 'progress' '1.id=.+' 1.changes.length=0
call PUT "$db/keys/shop/colour" --data-binary white; k compact "$(fact header.etag)" --range-of shop/colour
call GET "$db/watch?key=shop/colour&fromRevision=$first"; problem 'a compacted history: 410' 410 COMPACTED

# Leases and locks.
grant() { call POST "$api/leases" -d "{\"ttlMs\": $hour${1:+, \"lock\": \"$1\"}}"; }
grant; holds 'POST leases' status=200 "$json" "lease=$lease" "ttlMs=$hour"; own=$(fact lease)
call POST "$api/leases/$own/renew"; holds 'renew' status=204
call GET "$api/leases/$own"; holds 'GET a lease' status=200 "lease=\"$own\"" "ttlMs=$hour" 'remainingMs=[0-9]{7}'
call PUT "$db/keys/member?lease=$own" --data-binary 1; call GET "$db/keys/member"; holds 'a key with a lease' "header.kvstore-lease=$own"
call POST "$db/transactions" -d "{\"if\": [{\"key\": \"member\", \"lease\": \"$own\"}], \"then\": [{\"get\": {\"key\": \"member\"}}]}"; holds 'a condition on its lease' succeeded=true "results.0.items.0.lease=\"$own\""
call DELETE "$api/leases/$own"; holds 'DELETE a lease' status=204
call DELETE "$api/leases/$own"; holds 'DELETE it again' status=204
call POST "$api/leases/$own/renew"; problem 'renew a revoked lease: 404' 404 LEASE_NOT_FOUND
lock=$api/locks/jobs%2Freport
grant jobs/report; one=$(fact lease); grant jobs/report; two=$(fact lease)
call POST "$lock/acquire" -d "{\"lease\": \"$one\", \"value\": \"me\"}"; holds 'acquire' status=200 "$json" acquired=true "token=$decimal"; token=$(fact token)
call POST "$lock/acquire" -d "{\"lease\": \"$one\", \"value\": \"me\"}"; holds 'acquire is safe to repeat' acquired=true "token=\"$token\""
call POST "$lock/acquire" -d "{\"lease\": \"$two\", \"waitMs\": 100, \"stayQueued\": true}"; holds 'a held lock' status=200 acquired=false '!token'
call GET "$lock"; holds 'GET a lock' status=200 "holder.token=\"$token\"" "holder.lease=\"$one\"" 'holder.value="me"' waiting=1
call PUT "$db/keys/report?fenceLock=jobs/report&fenceToken=$token" --data-binary 1; holds 'a fenced write' status=204
call POST "$lock/release" -d "{\"token\": \"$token\"}"; holds 'release' status=200 released=true
call POST "$lock/acquire" -d "{\"lease\": \"$two\", \"waitMs\": 50000}"; holds 'the next holder' acquired=true; next=$(fact token)
call POST "$lock/release" -d "{\"token\": \"$token\"}"; holds 'release with the old token' status=200 released=false
call PUT "$db/keys/report?fenceLock=jobs/report&fenceToken=$token" --data-binary 2; problem 'the old token after the next acquisition: 409' 409 FENCED
call POST "$db/transactions" -d "{\"then\": [{\"delete\": {\"key\": \"report\"}}], \"fence\": {\"lock\": \"jobs/report\", \"token\": \"$token\"}}"; problem 'in a transaction too' 409 FENCED
call POST "$lock/release" -d "{\"token\": $next}"; call GET "$lock"; holds 'a free lock' status=200 '!holder' waiting=0

# Elections.
election=$api/elections/boss
call GET "$election"; holds 'an election without a leader' status=200 "$json" '!leader'
grant boss; call POST "$election/campaign" -d "{\"lease\": \"$(fact lease)\", \"value\": \"ann\"}"; holds 'campaign' status=200 acquired=true "token=$decimal"; token=$(fact token)
call POST "$election/proclaim" -d "{\"token\": \"$token\", \"value\": \"bob\", \"number\": 1}"; holds 'proclaim' status=204
call GET "$election"; holds 'GET the leader' status=200 "leader.token=\"$token\"" "leader.lease=$lease" 'leader.value="bob"'
meanwhile='curl -s --noproxy "*" -o resigned "$election/resign" -d "{\"token\": \"$token\"}"' stream 2 leader "$election/watch"
holds 'a watch of the leader' status=200 'header.content-type=text/event-stream.*' first=leader '1.leader.value="bob"' '2.id=.*' '!2.leader'
flatten <resigned >facts; holds 'resign' released=true

# Queues and rate limiters.
queue=$db/queues/mails
call POST "$queue/take" -d '{}'; holds 'take without a job: 204' status=204
call POST "$queue/jobs" -d 'to: ann'; holds 'enqueue' status=200 "$json" 'id=".+"'; job=$(fact id)
call POST "$queue/jobs?notBeforeMs=7258118400000" -d 'in the year 2200'; call GET "$queue"; holds 'notBeforeMs, and the count of jobs' status=200 count=2
call POST "$queue/take" -d "{\"waitMs\": 50000, \"ttlMs\": $hour, \"keyspaceLocks\": false, \"maxAttempts\": 5, \"retryDelayMs\": 1, \"maxRetryDelayMs\": 1}"
holds 'take' status=200 "id=\"$job\"" 'payload="to: ann"' attempt=1 "lease=$lease" "ttlMs=$hour" 'fence.lock=".+"' "fence.token=$decimal" 'receipt=".+"'
call POST "$queue/fail" -d "{\"receipt\": \"$(fact receipt)\", \"reason\": \"no ink\", \"maxAttempts\": 5, \"retryDelayMs\": 1, \"maxRetryDelayMs\": 1}"; holds 'fail' status=204
call POST "$queue/take" -d "{\"waitMs\": 50000, \"ttlMs\": $hour}"; holds 'the next attempt' "id=\"$job\"" attempt=2; receipt=$(fact receipt)
call POST "$queue/complete" -d "{\"receipt\": \"$receipt\", \"if\": [{\"key\": \"none\", \"exists\": true}]}"; holds 'complete with a failed condition' status=200 succeeded=false
call POST "$db2/queues/mails/complete" -d "{\"receipt\": \"$receipt\", \"then\": [{\"update\": {\"key\": \"sent\", \"increment\": 1}}]}"; holds 'complete through another node' status=200 succeeded=true results.length=1 'results.0.value="1"'
call POST "$queue/take" -d '{"waitMs": 100}'; holds 'a delayed job is not taken' status=204
permits() { call POST "$db/rate-limiters/sms/acquire" -d "{\"limit\": 3, \"windowMs\": $hour$1}"; }
permits ''; holds 'a rate limiter' status=200 "$json" granted=true remaining=2
permits ', "permits": 3'; holds 'its refusal' status=200 granted=false remaining=2 'retryAfterMs=[0-9]+'

# Idempotency keys.
add() { call PATCH "$1/keys/once" -d '{"increment":1}' "${@:2}"; }
add "$db" -H 'Idempotency-Key: first'; add "$db2" -H 'Idempotency-Key: first'; holds 'a retry through another node applies once' status=200 'value="1"'
call PUT "$db/keys/elsewhere/once" -H 'Idempotency-Key: first' --data-binary 1; problem 'another request with that key: 422' 422 '[A-Z_]+' 'reason="IDEMPOTENCY_KEY_REUSED"'
for number in 1 1 2 2; do add "$db" -H 'Idempotency-Key: pooled' -H "Idempotency-Sequence: $number"; done; holds 'Idempotency-Sequence' status=200 'value="3"'
for attempt in 1 2; do call POST "$db/queues/once/jobs" -H 'Idempotency-Key: job' -d x; done; call GET "$db/queues/once"; holds 'a retried enqueue adds one job' count=1

# Quotas, web pages and host names.
k keyspace create small --quota 1KiB; head -c 4000 /dev/zero >large
end=$((SECONDS + 60)) n=0; until call PUT "$api/keyspaces/small/keys/$((++n))" --data-binary @large; [ "$(fact status)" != 204 ] || [ $SECONDS -gt $end ]; do sleep 0.2; done
problem 'a quota that is used up: 507' 507 QUOTA_EXCEEDED
call PUT "$db/keys/page" -H 'Origin: http://pages.test' --data-binary 1; holds 'a web page is refused' 'status=4[0-9]{2}'
call GET "$db/keys/stock" -H 'Host: unknown.test'; holds 'an unknown host name is refused' 'status=4[0-9]{2}'
call GET "$db/keys/stock" -H 'Host: unknown.test' -H 'Sec-KvStore-Client: 1'; holds 'Sec-KvStore-Client lifts that check' status=200
call GET "$db/keys/stock" -H 'Host: db.test'; holds 'a name in ConsoleHosts' status=200
k local down --wipe --directory plain

# TLS and users. The password was made for this script and protects nothing.
KVCTL_ENDPOINTS=https://127.0.0.1:$port api=https://127.0.0.1:$port/v1; db=$api/keyspaces/default
k local up --secure --nodes 1 --base-port "$port" --directory secure
export KVCTL_PROFILE=$tmp/secure/profile.json; tls=(--cacert secure/certs/ca.crt)
k user init kvctl; k role add app; k role grant app readwrite --prefix app/; k user add app --role app --with-password <<<app-password
call PUT "$db/keys/secret" "${tls[@]}" --cert secure/certs/client-kvctl.crt --key secure/certs/client-kvctl.key --data-binary 1; holds 'a client certificate' status=204
call GET "$db/keys/secret" "${tls[@]}"; problem 'an unknown caller: 401' 401 '[A-Z_]+'
call POST "$api/tokens" "${tls[@]}" -d '{"name": "app", "password": "wrong-password"}'; problem 'a wrong password: 401' 401 '[A-Z_]+'
call POST "$api/tokens" "${tls[@]}" -d '{"name": "app", "password": "app-password"}'; holds 'POST tokens' status=200 "$json" 'token=".+"' 'ttlMs=[0-9]+'
tls+=(-H "Authorization: Bearer $(fact token)")
call PUT "$db/keys/app/colour" "${tls[@]}" --data-binary blue; holds 'a bearer token' status=204
call GET "$db/keys/secret" "${tls[@]}"; problem 'a missing permission: 403' 403 PERMISSION_DENIED
KVSTORE_HttpApiEnabled=false k local restart 1 --directory secure
call GET "$db/keys/app/colour" "${tls[@]}"; holds 'HttpApiEnabled=false' 'status=[45][0-9]{2}'

echo "$passed passed, $failed failed"
[ $failed = 0 ]
