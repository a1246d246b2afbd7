#!/usr/bin/env bash
# What earlier releases stored opens whole with today's build, and the programs written for them run against it (tests/releases).
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
command -v xz >/dev/null || { echo "skipped the data of earlier releases: xz is not installed"; exit 0; }
build_product
claim_cluster
# The ports are part of that data: one run at a time.
exec {data_claim}>"${TMPDIR:-/tmp}/kvstore-ports-18600"
flock "$data_claim"
export KVCTL_ENDPOINTS=http://127.0.0.1:18600,18601,18602 KVCTL=$kvctl
pids=()
stop() {
  local pid
  for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null && wait "$pid" || true; done
  pids=()
}
trap 'stop; rm -rf "$directory"' EXIT

same() { [ "$2" = "$3" ] || { echo "$release: $1: expected '$3', got '$2'"; tail -n 5 "$directory/$release"/*.log; exit 1; }; }
code() { local code=0; "$@" >/dev/null 2>&1 || code=$?; echo $code; }

# start: three nodes on a copy of the release's data.
start() {
  local n
  mkdir "$directory/$release"
  tar xJf "$root/tests/releases/$release/three-nodes.tar.xz" -C "$directory/$release"
  sed -i "s|@directory@|$directory/$release/three|g" "$directory/$release"/three/*.json
  for n in 1 2 3; do "$server" --config "$directory/$release/three/node-$n.json" >"$directory/$release/node-$n.log" 2>&1 & pids+=($!); done
  until "$kvctl" get alpha/1 --timeout 2s >/dev/null 2>&1; do
    for n in "${pids[@]}"; do kill -0 "$n" || { echo "$release: a node ended"; tail -n 5 "$directory/$release"/*.log; exit 1; }; done
  done
}

compare_data() {
  local token
  "$kvctl" scan "" -o json --timeout 60s >"$directory/content.json"
  same "every key, value, revision and version" "$(grep -E '^    "(key|value|mod_revision|version)": ' "$directory/content.json" | sed 's/,$//' | sha256sum | cut -d' ' -f1)" \
    "$(cut -d' ' -f1 "$root/tests/releases/$release/content")"
  same "a value of the past" "$("$kvctl" get history --revision 45)" one
  same "a deleted key" "$(code "$kvctl" get alpha/7)" 3
  same "the lease" "$("$kvctl" lease list -o json | grep -c 100000000002)" 1
  same "a write with the lock's old token" "$(code "$kvctl" put held/x late --fence fixture:7)" 7
  token=$("$kvctl" lock fixture -- sh -c 'echo $KVCTL_FENCING_TOKEN')
  [ "$token" -gt 7 ] || same "the lock's next token" "$token" "more than 7"
}

# run NAME COMMAND...: a program of that release, which ends with the line "N passed, N failed".
run() {
  local name=$1; shift
  "$@" >"$directory/log" 2>&1 || { echo "$release: $name"; grep -v '^ok ' "$directory/log"; exit 1; }
  echo "= $release: $name: $(tail -n 1 "$directory/log")"
}

# previous-release.sh checks b5cf28b, which brings its own script for its data.
for release in d5f1329; do
  folder=$root/tests/releases/$release
  start
  compare_data
  export KVCOMPAT_PORT=$((base_port + 5))
  run kvctl bash "$folder/programs/kvctl.sh"
  # Outside the checkout, whose rules are not its own.
  cp -r "$folder/programs" "$directory/$release/programs"
  run SDK dotnet run --project "$directory/$release/programs" -c $configuration -p:KvRoot="$root" -p:KvServer=true
  stop
done
