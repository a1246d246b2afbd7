#!/usr/bin/env bash
# Exercises etcdctl. Usage: etcdctl.sh ENDPOINTS, in an empty working directory.
set -euo pipefail
. "$(dirname "$0")/../../scripts/support/assertions.sh"
export ETCDCTL_ENDPOINTS=$1 ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT

# prints PATTERN ARGUMENT...: the output of etcdctl, with its lines joined by spaces, must match the pattern.
prints() { matches "$(etcdctl "${@:2}" 2>&1 | paste -sd' ')" "$1" "etcdctl ${*:2}"; }

# await TEXT FILE: waits until a background command has printed a line.
await() { until grep -qxF "$1" "$2"; do sleep 0.05; done; }

prints '^OK$' put /ctl/a 1
prints '^OK /ctl/a 1$' put /ctl/a 2 --prev-kv
prints '^OK$' put /ctl/b 3
prints '^/ctl/b 3 /ctl/a 2$' get /ctl/ --prefix --order DESCEND
prints '^2$' del /ctl/ --prefix

prints '^SUCCESS  OK$' txn <<<$'create("/ctl/t") = "0"\n\nput /ctl/t new\n\nget /ctl/t\n\n'
prints '^FAILURE  /ctl/t new$' txn <<<$'create("/ctl/t") = "0"\n\nput /ctl/t newer\n\nget /ctl/t\n\n'

revision=$(etcdctl put /ctl/w old -w fields | sed -n 's/^"Revision" : //p')
etcdctl watch /ctl/w --rev "$revision" >watch.out &
await old watch.out
prints '^1$' del /ctl/w
await DELETE watch.out
prints "^compacted revision $((revision + 1))\$" compact $((revision + 1))
prints 'required revision has been compacted' get /ctl/w --rev "$revision"

lease=$(etcdctl lease grant 600 | cut -d' ' -f2)
prints '^OK$' put /ctl/leased 1 --lease "$lease"
prints 'keepalived with TTL\(600\)$' lease keep-alive --once "$lease"
prints 'attached keys\(\[/ctl/leased\]\)$' lease timetolive "$lease" --keys
prints 'revoked$' lease revoke "$lease"
prints '^$' get /ctl/leased

# Each command appends two lines under the lock, so the lines of two commands never interleave.
for _ in 1 2 3; do
  etcdctl lock /ctl/lock -- sh -c 'echo enter >>lock.out; sleep 0.1; echo leave >>lock.out' &
  lockers+=($!)
done
for locker in "${lockers[@]}"; do wait "$locker"; done
[ "$(paste -sd' ' lock.out)" = "enter leave enter leave enter leave" ] || fail "the lock had two holders"

etcdctl elect /ctl/election first >first.out &
leader=$!
await first first.out
etcdctl elect /ctl/election second >second.out &
etcdctl elect /ctl/election --listen >observer.out &
await first observer.out
kill $leader
await second second.out
await second observer.out

prints '^(., started, node-., [^ ]+ [^ ]+ false ?){3}$' member list
prints '(is healthy.*){3}' endpoint health --cluster
prints '(, 3\.6\.0, .*){3}' endpoint status
[ "$(etcdctl endpoint hashkv --rev $((revision + 1)) | cut -d' ' -f2 | uniq -c | awk '{ print $1 }')" = 3 ] ||
  fail "the hashes of the three nodes differ"
prints '^$' alarm list
prints '(Finished defragmenting.*){3}' defrag
prints "Role reader created" role add reader

echo "keys, transactions, watches, leases, locks, elections, maintenance"
