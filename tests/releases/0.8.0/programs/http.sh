#!/usr/bin/env bash
# The routes and JSON members that the HTTP API has gained since 0.7.0. Later releases must pass it without a change.
#   KVCTL=/path/to/kvctl KVSTORE_SERVER=/path/to/KvStore.Server ./http.sh
# It starts one node of its own on KVCOMPAT_PORT (default 23300; peers +100, HTTP +200). Needs curl. ../open covers the leader hints.
# It prints one line for each check, and exits with 1 if one failed.
set -u
here=$(cd "$(dirname "$0")" && pwd); K=$(realpath "$(command -v "${KVCTL:-kvctl}")") || exit 1
[ -z "${KVSTORE_SERVER:-}" ] || KVSTORE_SERVER=$(realpath "$KVSTORE_SERVER")
port=${KVCOMPAT_PORT:-23300}
unset KVCTL_CA KVCTL_CERT KVCTL_KEY KVCTL_PROFILE KVCTL_USER KVCTL_PASSWORD KVCTL_TOKEN_FILE KVSTORE_LOCAL_REGION
export KVCTL_ENDPOINTS=http://127.0.0.1:$port KVSTORE_WalSegmentMebibytes=4 KVSTORE_RecordMemoryMebibytes=64 KVSTORE_DataGroups=1
tmp=$(mktemp -d); cd "$tmp" || exit 1
trap '"$K" local down --wipe --directory plain >/dev/null 2>&1; cd /; rm -rf "$tmp"' EXIT
. "$here/calls.sh"
k() { timeout 120 "$K" --timeout 30s "$@" >out 2>&1 || { echo "FAIL  kvctl $*: $(tail -n 3 out)"; echo "$passed passed, $((failed + 1)) failed"; exit 1; }; }
k local up --nodes 1 --base-port "$port" --directory plain
api=http://127.0.0.1:$port/v1; db=$api/keyspaces/default
hour=3600000 json='header.content-type=application/json.*'

# The description: every statement of this release's document still holds, and no request needs more than it did.
statements() { grep -vE '(^|\.)(description|summary|length|minimum|maximum|maxLength)=|^(info|servers|openapi)[.=]' | sed -E 's/\.[0-9]{1,2}([.=])/\1/g' | LC_ALL=C sort -u; }
call GET "$api/openapi.json"; holds 'openapi.json' status=200 "$json" 'openapi="3\..*"'
statements <facts >now; flatten <"$here/openapi.json" | statements >before
requests='Fence|Condition|[A-Za-z]*Operation|Append|Update|Transaction|LeaseRequest|Claim|Release|Proclamation|TakeRequest|Completion|Failure|PermitRequest|Credentials|Index(Field|Definition|Transaction|Query|CountRequest|VerifyRequest)|PendingWrite|NewJob|Receipt|BatchRequest|NewKeyspace|AppendValue|Schedule|TakeRunRequest|RunFailure'
{ LC_ALL=C comm -23 before now | sed 's/^/lost./'; LC_ALL=C comm -13 before now | grep -E "^components\.schemas\.($requests)\.required=" | sed 's/^/demanded./'; } >facts
holds 'it keeps all routes, parameters, responses and members' '!lost' '!demanded'
past=1577836800000

# Per-tenant indexes.
call PUT "$db/indexes/login?prefix=org/" -d '{"fields": [{"type": "tenant", "segments": 1, "subprefix": "users/"}, {"pointer": "/login"}], "unique": true}'
while [ "$(fact state)" = building ] && [ $SECONDS -lt 120 ]; do call GET "$db/indexes/login?prefix=org/&waitMs=5000"; done
holds 'a tenant field' status=200 'state="ready"' 'fields.0.type="tenant"' 'fields.0.pointer=""' fields.0.segments=1 'fields.0.subprefix="users/"'
for key in acme/users/1 zeta/users/1 acme/files/1 acme/users/2; do call PUT "$db/keys/org/$key" -d '{"login": "ann"}'; done
problem 'a duplicate within a tenant: 409' 409 FAILED_PRECONDITION 'reason="UNIQUE_VIOLATION"'
call GET "$db/indexes/login/query?prefix=org/&eq=zeta&eq=ann"; holds 'a query' items.length=1 'items.0.key="org/zeta/users/1"'
call GET "$db/indexes/login/count?prefix=org/&eq=acme"; holds 'a count' count=1

# Schedulers.
cron=$db/schedulers/billing
call PUT "$cron/jobs/a" -d '{"cron": "0 0 13 * 5"}'; holds 'a warning about two day fields' status=200 'warning=".+"'
call PUT "$cron/jobs/b" -d '{"cron": "0 0 13 * 5", "dayMatch": "either", "timeZone": "Asia/Calcutta"}'; holds 'dayMatch' status=200 '!warning'
call GET "$cron/jobs"; holds 'GET jobs' 'tzdbVersion=".+"' 'items.0.dayMatch="both"' 'items.1.dayMatch="either"' 'items.1.cron="0 0 13 \* 5"' '!items.1.scheduleError'
cron=$db/schedulers/once
for id in a b; do
  call PUT "$cron/jobs/$id" -d "{\"atMs\": $past, \"payload\": \"order\", \"maxAttempts\": 1}"; call POST "$cron/take" -d "{\"waitMs\": 50000, \"ttlMs\": $hour}"
  call POST "$cron/fail" -d "{\"receipt\": \"$(fact receipt)\", \"reason\": \"no ink\"}"
done
call GET "$cron/failures?limit=1"; holds 'GET failures' status=200 "$json" items.length=1 'items.0.id="a"' 'items.0.payload="order"' items.0.scheduledForMs=$past items.0.attempts=1 'items.0.reason="no ink"'
call GET "$cron/failures?cursor=$(fact cursor)"; holds 'their last page' items.length=1 'items.0.id="b"' '!cursor'
call DELETE "$cron/jobs/a"; call GET "$cron/failures"; holds 'DELETE removes a failure' items.length=1 'items.0.id="b"'

echo "$passed passed, $failed failed"
[ $failed = 0 ]
