#!/usr/bin/env bash
# Opens the cluster and the backups that release b5cf28b stored, and runs the programs written for it (tests/releases).
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
command -v xz >/dev/null || { echo "skipped the data of release b5cf28b: xz is not installed"; exit 0; }
folder=$root/tests/releases/b5cf28b
build_product
claim_cluster
trap '"$kvctl" local down --wipe --directory "$directory/cluster" >/dev/null 2>&1; rm -rf "$directory"' EXIT
# The stored data names its ports, so only one run can open it at a time.
exec {data_claim}>"${TMPDIR:-/tmp}/kvstore-ports-18610"
flock "$data_claim"
export KVCTL=$kvctl KVCOMPAT_PORT=$((base_port + 5))

# run NAME COMMAND...: runs a check whose last line is "N passed, N failed".
run() {
  local name=$1; shift
  "$@" >"$directory/log" 2>&1 || { echo "b5cf28b: $name"; grep -v '^ok ' "$directory/log"; exit 1; }
  echo "= b5cf28b: $name: $(tail -n 1 "$directory/log")"
}

run data bash "$folder/open" "$root"
run kvctl bash "$folder/programs/kvctl.sh"
"$kvctl" local up --directory "$directory/cluster" --base-port "$base_port" >"$directory/log" 2>&1 || { cat "$directory/log"; exit 1; }
# The program is built outside the checkout, so that the project's analyzer rules do not apply to it.
cp -r "$folder/programs" "$directory/programs"
run SDK dotnet run --project "$directory/programs" -c $configuration -p:KvRoot="$root" -p:KvServer=true
