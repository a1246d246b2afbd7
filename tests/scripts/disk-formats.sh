#!/usr/bin/env bash
# Runs three nodes on the data of release 0.8.0. Before the raise of the cluster version, a node must refuse calls and
# write only the formats of that release. After it, every store must gain page digests and repair corruption.
# In the keyspace "shop", group 1 has the keys under early/acme/, and group 2 has early/mid/users/1.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
for program in xz curl; do
  command -v $program >/dev/null || { echo "skipped the disk formats: $program is not installed"; exit 0; }
done
build_product

# The stored data contains fixed port numbers, which releases.sh uses too.
exec {data_claim}>"${TMPDIR:-/tmp}/kvstore-ports-of-0.8.0"
flock "$data_claim"
directory=$(mktemp -d)
cd "$directory"
trap '{ kill -9 $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$directory"' EXIT
tar xJf "$root/tests/releases/0.8.0/data.tar.xz" --no-same-owner
sed -i "s|@directory@|$directory|g" cluster/*.json

export KVCTL_ENDPOINTS=http://127.0.0.1:23062 KVSTORE_CheckpointLogMebibytes=1 KVSTORE_ScrubIntervalSeconds=0
# A busy machine must not cause an election, after which the outcome of a write is unknown.
export KVSTORE_ElectionTimeoutMinMilliseconds=3s KVSTORE_ElectionTimeoutMaxMilliseconds=4s
retry_seconds=1
pids=()

diagnose() { tail -n 20 node-*.log; }
ctl() { "$kvctl" --timeout 60s "$@"; }
start() { "$server" --config "cluster/node-$1.json" >"node-$1.log" 2>&1 & pids[$1]=$!; }
stop() { kill "${pids[$1]}"; wait "${pids[$1]}" || fail "node $1 has not stopped cleanly"; }
has_logged() { grep -qE "$2" "node-$1.log"; }

# flip FILE OFFSET: a second call restores the byte.
flip() {
  local byte
  byte=$(od -An -tu1 -j "$2" -N 1 "$1")
  printf '%b' "\\0$(printf %o $((byte ^ 1)))" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# corrupt_record NODE GROUP KEY: corrupts a value that release 0.8.0 has written.
corrupt_record() {
  local file=cluster/node-$1/groups/$2/store-1/hlog.log.0 key_at
  key_at=$(LC_ALL=C grep -aboF -m 1 "$3{" "$file" | sed -n '1s/:.*//p')
  flip "$file" $((key_at + ${#3}))
}

flip_first_batches() { local file; for file in "cluster/node-$1"/wal/*.wal; do flip "$file" 70; done; }
checksums_of() { find "cluster/node-$1" -type f -exec cksum {} + | sort; }

# The page digests follow the last line of FASTER's metadata.
has_digests() { [ -n "$(tr -d '\0' <"$1" | tail -c 1)" ]; }

# Prints the files of a stopped node that release 0.8.0 does not write.
new_formats_of() {
  local file known='REPLICA|CURRENT|MANIFEST|info\.dat\.0|(state|index)-[0-9a-f]+|(hlog\.log|index|pages)\.[0-9]+'
  find "cluster/node-$1/groups" -type f | while read -r file; do
    [[ $file =~ /($known)(\.new)?$ ]] || echo "$file"
    [[ $file != */info.dat.0 ]] || ! has_digests "$file" || echo "$file"
  done
}

all_have_digests() {
  local file
  for file in cluster/node-*/groups/*/store-*/cpr-checkpoints/*/info.dat.0; do has_digests "$file" || return; done
}

is_ready() { curl --silent --fail-with-body --noproxy '*' --max-time 20 "http://127.0.0.1:$((23259 + $1))/readyz"; }
is_unready() { [[ $(is_ready "$1") == *"$2"* ]]; }

require_intact() {
  within 180 ctl replica verify
  same "$(ctl scan early/ --keyspace shop)" "$stored" "the records of release 0.8.0"
}

subject="before the raise, a node without a quorum"
start 2
within 180 is_unready 2 "the cluster version is 8"
for command in "get early/acme/files/1 --keyspace shop --consistency stale" "put early/new 1"; do
  read -ra words <<<"$command"
  exits_with 5 "$kvctl" --timeout 3s "${words[@]}"
  matches "$(cat err)" "the cluster version is 8" "the refusal of $command"
done
stop 2
same "$(new_formats_of 2)" "" "the files in new formats"

subject="before the raise, a corrupt WAL"
flip_first_batches 2
before=$(checksums_of 2)
exits_with 1 timeout 180 "$server" --config cluster/node-2.json
matches "$(cat out err)" "WAL is corrupted .* only from cluster version 9 on.*kvctl node replace 2" "the refusal"
same "$(checksums_of 2)" "$before" "the files after the refusal"
flip_first_batches 2

subject="the raise, with a corrupt record on the node that comes last"
corrupt_record 2 1 early/acme/files/1
for node in 1 3; do start $node; done
for node in 1 3; do within 180 is_ready $node; done
start 2
within 180 is_ready 2
! has_logged 2 "rebuilt the corrupt log page" || fail "the node has written placeholders"
stored=$(ctl scan early/ --keyspace shop)
require_intact
within 180 all_have_digests

# Group 2 has had no checkpoint but the one for its digests.
subject="after the raise, a corrupt record"
stop 1
corrupt_record 1 2 early/mid/users/1
start 1
within 180 has_logged 1 "Group 2: replica [0-9]+ is intact again, after it fetched 1 records"
require_intact

subject="after the raise, a corrupt WAL and a corrupt meta group"
stop 2
flip_first_batches 2
flip cluster/node-2/groups/0/store-*/MANIFEST 20
start 2
within 180 is_ready 2
has_logged 2 "The node continues with the intact batches" || fail "the node has not salvaged its WAL"
require_intact
echo "= the formats of release 0.8.0 until the raise, and the repairs after it"
