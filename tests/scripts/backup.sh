#!/usr/bin/env bash
# Backs up three nodes under full write load while one of them is killed, and restores the backup into a new single-node
# cluster. The writer works in rounds: it sets all 4096 keys to 1, then to 2, and so on. In a consistent backup, each
# range therefore holds at most two consecutive numbers, and neither is below the last round that completed before the
# backup began.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
command -v zstdcat >/dev/null || { echo "skipped backup: zstdcat is not installed"; exit 0; }
build_product
claim_cluster
cd "$directory"
trap '"$kvctl" local down --wipe >down.out 2>&1 || cat down.out; rm -rf "$directory"' EXIT
diagnose() { cat "$directory/err"; }

# numbers FILE: prints the distinct round numbers of each range in a backup. A key's first letter identifies its range.
numbers() { sed -E 's/.*"key":"(.)[^"]*","value":"([0-9]+) .*/\1 \2/' "$1" | sort -u -k1,1 -k2,2n; }

"$kvctl" local up --base-port "$base_port" >up.out
# An import writes one batch of up to 4096 keys and 4 MiB at a time, but the keys within a batch in any order. Each
# round must therefore be exactly one batch, so that the rounds do not overlap.
awk 'BEGIN {
  pad = sprintf("%1000s", "")
  for (n = 1; ; n++) for (k = 0; k < 4096; k++) printf "{\"key\":\"%s%d\",\"value\":\"%d %s\"}\n", substr("ahou", k % 4 + 1, 1), k, n, pad
}' 2>/dev/null | "$kvctl" import >import.out 2>&1 & writer=$!
until round=$("$kvctl" get u4095 2>/dev/null) && [ "${round%% *}" -gt 1 ]; do kill -0 $writer || fail "the writer ended: $(cat import.out)"; done
before=$((${round%% *} - 1))
# The backup is throttled, so that the keys are overwritten many times before it reads the last one.
"$kvctl" backup create backups --rate 1 --parallel 1 >created 2>err & backup=$!
until compgen -G 'backups/*/000001.jsonl.zst' >/dev/null; do kill -0 $backup || fail "the backup ended"; sleep 0.02; done
"$kvctl" local kill 2 >killed
wait $backup || fail "the backup failed"
kill $writer; wait $writer || true

zstdcat backups/*/0*.jsonl.zst >lines
[ "$(wc -l <lines)" -eq 4096 ] || fail "the backup has $(wc -l <lines) keys"
numbers lines >rounds
awk -v before="$before" '
  $2 < before { print "range " $1 " has " $2 ", but " before " was written before"; exit 1 }
  ++count[$1] > 2 || (count[$1] == 2 && $2 != last[$1] + 1) { print "range " $1 " is of several moments: " last[$1] ", " $2; exit 1 }
  { last[$1] = $2 }' rounds || fail "$(cat rounds)"

"$kvctl" local down --wipe >down.out
"$kvctl" local up --nodes 1 --base-port "$base_port" >up.out
[ "$("$kvctl" restore backups 2>err)" = 4096 ] || fail "the restore failed"
"$kvctl" export | cmp - <(sed 's/,"version":[0-9]*//' lines | LC_ALL=C sort) || fail "what was restored is not what was saved"
