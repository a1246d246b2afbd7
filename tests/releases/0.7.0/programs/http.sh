#!/usr/bin/env bash
# The routes, headers and JSON members that the HTTP API has gained since 0.6.0. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./http.sh
# It starts a cluster of its own on three ports from KVCOMPAT_PORT (default 26300; peers +100, HTTP +200), and uses no others. Needs curl and tzdata.
# It prints one line for each check, and exits with 1 if one failed.
set -u
here=$(cd "$(dirname "$0")" && pwd); K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-26300}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVCTL_TOKEN_FILE KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=2
# A busy machine must not cause an election, after which the outcome of a write is unknown.
export KVSTORE_ElectionTimeoutMinMilliseconds=3s KVSTORE_ElectionTimeoutMaxMilliseconds=4s
tmp=$(mktemp -d); cd "$tmp" || exit 1
trap '"$K" local down --wipe --directory plain >/dev/null 2>&1; cd /; rm -rf "$tmp"' EXIT
. "$here/calls.sh"
k() { timeout 120 "$K" --timeout 30s "$@" >out 2>&1 || { echo "FAIL  kvctl $*: $(tail -n 3 out)"; echo "$passed passed, $((failed + 1)) failed"; exit 1; }; }
k local up --base-port "$port" --directory plain
api=http://127.0.0.1:$port/v1; db=$api/keyspaces/default; db2=http://127.0.0.1:$((port + 1))/v1/keyspaces/default
hour=3600000 json='header.content-type=application/json.*'

# The description: every statement of this release's document still holds, and no request needs more than it did.
statements() { grep -vE '(^|\.)(description|summary|length|minimum|maximum|maxLength)=|^(info|servers|openapi)[.=]' | sed -E 's/\.[0-9]{1,2}([.=])/\1/g' | LC_ALL=C sort -u; }
call GET "$api/openapi.json"; holds 'openapi.json' status=200 "$json" 'openapi="3\..*"'
statements <facts >now; flatten <"$here/openapi.json" | statements >before
requests='Fence|Condition|[A-Za-z]*Operation|Append|Update|Transaction|LeaseRequest|Claim|Release|Proclamation|TakeRequest|Completion|Failure|PermitRequest|Credentials|Index(Field|Definition|Transaction|Query|CountRequest|VerifyRequest)|PendingWrite|NewJob|Receipt|BatchRequest|NewKeyspace|AppendValue|Schedule|TakeRunRequest|RunFailure'
{ LC_ALL=C comm -23 before now | sed 's/^/lost./'; LC_ALL=C comm -13 before now | grep -E "^components\.schemas\.($requests)\.required=" | sed 's/^/demanded./'; } >facts
holds 'it keeps all routes, parameters, responses and members' '!lost' '!demanded'
far=7258118400000 past=1577836800000

# Keyspaces with their own locks.
own=$api/keyspaces/own
call POST "$api/keyspaces" -d '{"name": "own", "ownLocks": true}'; holds 'ownLocks' status=204
call GET "$own/settings"; holds 'GET settings' status=200 "$json" ownLocks=true
call GET "$db2/settings"; holds 'those of a keyspace that shares its locks' status=200 ownLocks=false
call GET "$api/keyspaces/none/settings"; problem 'a missing keyspace: 404' 404 NOT_FOUND
call POST "$own/queues/mails/jobs" -d one; call POST "$own/queues/mails/take" -d '{"waitMs": 50000}'; holds "a job's lock in that keyspace" 'fence.lock=".+@own"'
call POST "$api/leases" -d "{\"ttlMs\": $hour, \"nearKey\": \"member\", \"keyspace\": \"own\"}"; holds 'a lease near a key' status=200 'lease=".+"'
call POST "$api/leases" -d "{\"ttlMs\": $hour, \"nearKeyBase64\": \"/w==\"}"; holds 'nearKeyBase64' status=200
call POST "$api/leases" -d "{\"ttlMs\": $hour, \"nearKey\": \"a\", \"lock\": \"a\"}"; problem 'near a key and a lock: 400' 400 INVALID_ARGUMENT

# Indexes and updates.
call PUT "$db/keys/u/1" -d '{"email": "Straße@x"}'
until_not() { local end=$((SECONDS + 120)); while call "${@:2}"; grep -qx "$1" facts && [ $SECONDS -lt $end ]; do :; done; }
until_not 'state="building"' PUT "$db/indexes/email?prefix=u/" -d '{"fields": [{"pointer": "/email", "fold": true, "required": true}], "unique": true}'
holds 'fold and required' status=200 'state="ready"' fields.0.fold=true fields.0.required=true
call GET "$db2/indexes/email/query?prefix=u/&eq=STRASSE@X"; holds 'a folded lookup' items.length=1 'items.0.key="u/1"'
call PUT "$db/keys/u/2" -d '{"email": null}'; problem 'a required field: 409' 409 FAILED_PRECONDITION 'reason="NOT_INDEXABLE"'
until_not 'state="building"' PUT "$db/indexes/age?prefix=u/" -d '{"fields": [{"pointer": "/age", "type": "integer"}]}'
call POST "$db/indexes/age/verify?prefix=u/" -d '{}'; left=$(fact recordsLeftOut)
for part in 1 2 3 4 5; do [ -z "$(fact cursor)" ] || { call POST "$db/indexes/age/verify?prefix=u/" -d "{\"cursor\": \"$(fact cursor)\"}"; left=$((left + $(fact recordsLeftOut) + 0)); }; done
echo "left=$left" >>facts; holds 'recordsLeftOut' status=200 left=1
call PATCH "$db/keys/log/last" -d '{"numberedPut": {"prefix": "log/entry/", "values": [{"value": "a"}, {"valueBase64": "Yg=="}]}}'; holds 'several numbered puts' status=200 'key="log/entry/00000000000000000002"'
call GET "$db/keys?prefix=log/entry/"; holds 'their values' items.length=2 'items.0.value="a"' 'items.1.value="b"'

# Job ids.
queue=$db/queues/mails
take() { call POST "$1/take" -d "{\"waitMs\": ${2:-50000}, \"ttlMs\": $hour}"; receipt=$(fact receipt); }
call GET "$queue/wait?waitMs=100"; holds 'wait, without a job' status=200 "$json" available=false
for attempt in 1 2; do call PUT "$queue/jobs/order-1" -H 'Idempotency-Key: add' -d one; done; holds 'PUT a job, and its retry' status=200 "$json" added=true
call PUT "$db2/queues/mails/jobs/order-1" -d copy; holds 'a duplicate' status=200 added=false
call PUT "$queue/jobs/17" -d digits; problem 'an id of digits: 400' 400 INVALID_ARGUMENT
call PUT "$queue/jobs/later?notBeforeMs=$far" -d later; call GET "$queue/status"; holds 'notBeforeMs' ready=1 delayed=1
for attempt in 1 2; do call DELETE "$queue/jobs/later" -H 'Idempotency-Key: cancel' -H 'Idempotency-Sequence: 1'; done; holds 'DELETE a job, and its retry' status=200 count=1
call DELETE "$queue/jobs/later"; holds 'DELETE it again' status=200 count=0
call GET "$queue/wait?waitMs=50000"; holds 'wait' available=true
take "$queue"; holds 'the wait has claimed nothing' 'id="order-1"' 'payload="one"' attempt=1
call DELETE "$queue/jobs/order-1"; holds 'a running job is not cancelled' count=0
call POST "$queue/complete" -d "{\"receipt\": \"$receipt\"}"
call POST "$db/transactions" -d '{"then": [{"enqueue": {"queue": "mails", "payload": "again", "id": "order-1"}}]}'; holds 'an id in a transaction' succeeded=true 'results.0.id="order-1"'
call POST "$db/transactions" -d '{"then": [{"enqueue": {"queue": "mails", "payload": "copy", "id": "order-1"}}]}'; holds 'an id that is in use' succeeded=true '!results.0.id'

# Schedulers.
cron=$db/schedulers/billing cron2=$db2/schedulers/billing
take "$cron" 0; holds 'take without an occurrence: 204' status=204
call PUT "$cron/jobs/leap" -d '{"cron": "0 0 3 29 2 *", "timeZone": "Europe/Berlin", "payloadBase64": "/w==", "missedRuns": "skip", "missedAfterMs": 1}'; holds 'PUT a cron job' status=200 "$json" 'nextRunMs=[0-9]{13}'
call POST "$cron/jobs/leap/pause" -d '{}'; holds 'pause' status=200 count=1
call PUT "$cron/jobs/once" -d "{\"atMs\": $far, \"payload\": \"order 17\", \"maxAttempts\": 2, \"retryDelayMs\": 0}"; holds 'PUT a one-off job' status=200 nextRunMs=$far
call PUT "$cron/jobs/bad" -d '{"cron": "61 * * * *"}'; problem 'an invalid expression: 400' 400 INVALID_ARGUMENT
call PUT "$cron/jobs/bad" -d '{"cron": "@daily", "timeZone": "Nowhere/Land"}'; problem 'an unknown time zone: 400' 400 INVALID_ARGUMENT
call GET "$cron2/jobs?limit=1"; holds 'GET jobs' status=200 "$json" items.length=1 'items.0.id="leap"' 'items.0.cron="0 0 3 29 2 \*"' 'items.0.timeZone="Europe/Berlin"' 'items.0.payloadBase64="/w=="' items.0.paused=true items.0.attempts=0 '!items.0.lastRunMs'
call GET "$cron/jobs?cursor=$(fact cursor)"; holds 'their last page' items.length=1 'items.0.id="once"' 'items.0.payload="order 17"' items.0.nextRunMs=$far items.0.paused=false '!items.0.cron' '!cursor'
call GET "$cron/wait"; holds 'wait, without an occurrence' status=200 available=false
call PUT "$cron/jobs/once" -d "{\"atMs\": $past, \"payload\": \"order 17\", \"maxAttempts\": 2, \"retryDelayMs\": 0}"
call GET "$cron2/wait?waitMs=50000"; holds 'wait' available=true
take "$cron"; holds 'take' status=200 "$json" 'id="once"' 'payload="order 17"' attempt=1 scheduledForMs=$past 'lease=".+"' ttlMs=$hour 'fence.lock=".+"' "fence.token=$decimal"
call POST "$cron2/release" -d "{\"receipt\": \"$receipt\"}"; holds 'release' status=204
take "$cron"; holds 'the occurrence has kept its attempt' attempt=1; first=$receipt
call POST "$cron/fail" -d "{\"receipt\": \"$receipt\", \"reason\": \"no ink\"}"; holds 'fail' status=204
take "$cron"; holds 'the second attempt' attempt=2 scheduledForMs=$past
call POST "$cron/complete" -d "{\"receipt\": \"$first\"}"; problem 'the first receipt: 409' 409 FENCED
call POST "$cron/complete" -d "{\"receipt\": \"$receipt\", \"if\": [{\"key\": \"none\", \"modRevision\": 1}]}"; holds 'a completion whose condition fails' status=200 succeeded=false
for attempt in 1 2; do call POST "$cron2/complete" -H 'Idempotency-Key: done' -d "{\"receipt\": \"$receipt\", \"then\": [{\"update\": {\"key\": \"runs\", \"increment\": 1}}]}"; done; holds 'complete, and its retry' status=200 succeeded=true 'results.0.value="1"'
call PUT "$cron/jobs/leap" -d '{"cron": "0 0 3 29 2 *", "timeZone": "W. Europe Standard Time", "missedRuns": "latest", "maxAttempts": 1}'; holds 'the time zone of Windows' status=200
call POST "$cron/jobs/leap/run" -d '{}'; holds 'run' status=200 count=1
call POST "$cron/take" -d '{"waitMs": 50000, "ttlMs": 3600000, "keyspaceLocks": false}'; holds 'a paused job runs once' 'id="leap"'; ran=$(fact scheduledForMs)
call POST "$cron/fail" -d "{\"receipt\": \"$(fact receipt)\", \"reason\": \"no ink\"}"
call GET "$cron/jobs"; holds 'its last run' items.length=1 items.0.paused=true "items.0.lastRunMs=$ran" 'items.0.lastError="no ink"'
call POST "$cron/jobs/leap/resume" -d '{}'; holds 'resume' status=200 count=1
call DELETE "$cron/jobs/leap"; holds 'DELETE a job' status=200 count=1
call POST "$cron/jobs/leap/pause" -d '{}'; holds 'a missing job' status=200 count=0

# Generations.
call GET "$db/count" -H 'KvStore-Generation: 0'; holds "the cluster's generation" status=200
curl -s --noproxy '*' -o body -D head "$db/count" -H 'KvStore-Generation: 1'; grep -io '^kvstore-other-cluster' head | tr A-Z a-z >facts; holds 'a later generation is refused' kvstore-other-cluster

echo "$passed passed, $failed failed"
[ $failed = 0 ]
