#!/usr/bin/env bash
# Runs the kvctl check of the release archive as an unprivileged user in an empty directory: on a temporary cluster, on
# a running cluster with TLS and a password, and on etcd. It also runs the check of the .NET tool. platforms.sh covers
# the portable mode and Windows.
# usage: check.sh [DIRECTORY [CASE...]]    tests the programs that are installed in the directory
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/building.sh"
. "$root/tests/scripts/support/checks.sh"
[ -z "${KV_CPU:-}" ] || { echo "skipped check: KV_CPU is set"; exit 0; }
claim_cluster
home=$directory installed=${1:-$directory/installed}
export KVSTORE_WalSegmentMebibytes=8
unset KVSTORE_SERVER KVCTL_COMMAND KVCTL_ENDPOINTS
admin() { "$installed/kvctl" --profile "$home/cluster/profile.json" --timeout 60s "$@" 2>"$home/admin.err"; }
cluster() { quietly "$installed/kvctl" local "$@" --directory "$home/cluster"; }
diagnose() { tail -n 40 out err "$home/admin.err"; }
clean_up() {
  jobs -p | xargs -r kill 2>/dev/null || true
  for each in "$home"/{cluster,first,second}; do
    [ ! -d "$each" ] || "$installed/kvctl" local down --directory "$each" >/dev/null 2>&1 || true
  done
  wait
  rm -rf "$home"
}
trap clean_up EXIT
chmod 755 "$home"
mkdir -m 777 "$home/work" "$home/tmp"
cd "$home/work"

as_user=(env --default-signal=INT HOME="$home/work" TMPDIR="$home/tmp")
[ "$(id -u)" -ne 0 ] || as_user+=(setpriv --reuid 65534 --regid 65534 --clear-groups)
if [ $# -eq 0 ]; then
  pack_once "$home"
  mkdir "$installed"
  tar xzf "$feed"/kvstore-*-linux-*.tar.gz -C "$installed" --strip-components=1
fi
tested=("${as_user[@]}" "$installed/kvctl")
# No program of a native archive may look for a .NET installation.
[ -f "$installed/kvctl.dll" ] || [ -d "$installed/.store" ] || tested=(env DOTNET_ROOT="$home/tmp" "${tested[@]}")

# Every process of a check inherits its TMPDIR.
processes() { grep -lszx "TMPDIR=$home/tmp" /proc/[0-9]*/environ | cut -d/ -f3 || true; }
left_nothing() { [ -z "$(processes)" ] && ! compgen -G "$home/tmp/kvstore-check-*"; }
# start OPTION...: starts a check in the background, sets pid, and waits until operations have completed.
start() {
  : >err
  "${tested[@]}" check "$@" >out 2>err & pid=$!
  within 300 grep -Eq ' [1-9][0-9]* done' err
}
finishes_with() { local code=0; wait "$pid" || code=$?; same "$code" "$1" "the exit code"; }
runner() { pgrep -P "$pid"; }

test_temporary() {
  check_passes
  left_nothing || fail "the check has left processes or data behind"
  same "$(ls -A "$home/tmp" .)" "$(printf '.:\nerr\nout\n\n%s:' "$home/tmp")" "the remaining files"
  check_finds_stale_reads
}

test_usage() {
  exits_with 2 "${tested[@]}" check --etcd
  exits_with 2 "${tested[@]}" check --endpoints ''
  exits_with 2 "${tested[@]}" check --user operator
  exits_with 2 "${tested[@]}" check --time 24h
  exits_with 2 "${tested[@]}" check --report missing/report.html
  grep -q 'the report cannot be written' err || fail "the error does not name the report"
}

test_killed() {
  start --time 10m
  kill -KILL "$pid" "$(runner)"
  finishes_with 137
  within 120 left_nothing
}

test_interrupted() {
  start --time 10m
  kill -INT "$pid"
  within 120 grep -q 'Ctrl-C again' err
  kill -INT "$pid"
  finishes_with 1
  within 120 left_nothing
  start --time 10m
  kill -TERM "$pid"
  finishes_with 1
  within 120 left_nothing
  start --time 10m
  kill -KILL "$(runner)"
  finishes_with 1
  within 120 left_nothing
}

contents() { admin keyspace list | cut -f 1; for each in default etcd; do admin export '' --keyspace $each; done; admin locks; }
is_unchanged() { [ "$(contents)" = "$before" ]; }
# The cluster drops the index of a keyspace beside the keyspace, so its range can outlast the check for a moment.
has_no_range_of_a_check() { local ranges; ranges=$(admin range list) && [[ $ranges != *kvstore-check-* ]]; }

test_running() {
  local signed_in keyspace leader gap
  cluster up --secure --base-port "$base_port"
  echo 'open sesame' >password
  quietly admin user init kvctl
  quietly admin user add operator --role admin --with-password <password
  quietly admin put a/cas/0-0 kept
  install -m 644 "$home/cluster/certs/ca.crt" ca.crt
  signed_in=(--endpoints "127.0.0.1:$base_port,$((base_port + 1)),$((base_port + 2))" --ca ca.crt --user operator
    --password-file password --timeout 60s)
  before=$(contents)
  matches "$before" '"value":"kept"' "the contents of the cluster"

  # A follower is paused while the leader is killed, so that the gap has a known minimum even on a busy machine.
  start "${signed_in[@]}" --time 15s --output json --report running.html
  keyspace=$(grep -o 'kvstore-check-[0-9a-f]*' err)
  grep -q ' [2-4] Raft groups' err || fail "the keyspace is in one group"
  leader=$(admin range list --keyspace "$keyspace" --output json | grep -o '"leader": *[1-3]' | sed -n '1s/.*[: ]//p')
  cluster pause $((leader % 3 + 1))
  cluster kill "$leader"
  sleep 3
  cluster resume $((leader % 3 + 1))
  finishes_with 0
  gap=$(grep -o '"gap_ms": *[0-9]*' out | tr -dc '0-9\n' | sort -n | tail -n 1)
  [ "$gap" -ge 2500 ] || fail "the longest gap is only $gap ms"
  grep -q '"workload": *"probe"' out || fail "the probes noticed no outage of a group"
  grep -q '"operation": *"book"' out || fail "the check booked no seats"
  ! grep -q sesame running.html || fail "the report contains the password"
  is_unchanged || fail "the check has changed the cluster: $(contents)"
  echo "= a gap of $gap ms"
  cluster restart "$leader"

  start "${signed_in[@]}" --time 10m
  kill -KILL "$pid"
  finishes_with 137
  within 120 left_nothing
  is_unchanged || fail "a killed check has changed the cluster: $(contents)"
  within 120 has_no_range_of_a_check

  exits_with 0 "${tested[@]}" check "${signed_in[@]}" --etcd --time 3s --report running.html --output json
  grep -q '"workload": *"seats"' out || fail "the JSON output does not name the workload that was left out"
  quietly admin role add manager
  quietly admin role grant manager admin --on cluster
  quietly admin user add manager --role manager --with-password <password
  exits_with 8 "${tested[@]}" check "${signed_in[@]/#operator/manager}"
  quietly admin role grant manager readwrite --all --keyspace '*'
  quietly admin role grant manager readwrite --locks 'of '
  exits_with 0 "${tested[@]}" check "${signed_in[@]/#operator/manager}" --time 3s --report running.html
  grep -q 'no seat be booked twice .* kept$' out || fail "a restricted user booked no seats"
  start "${signed_in[@]}" --time 10m
  kill -KILL "$(runner)"
  finishes_with 1
  is_unchanged || fail "a check has changed the cluster: $(contents)"
  cluster down
}

single_node() { quietly "$installed/kvctl" local "${@:2}" --directory "$home/$1"; }
completed() { awk '$4 == "done" { count = $3 } END { print count }' err; }
has_completed() { [ "$(completed)" -ge "$1" ]; }

# Two nodes are two clusters by mistake. One of them then returns to an older directory during a check.
test_mistakes() {
  local node=127.0.0.1:$((base_port + 3)) data
  single_node first up --nodes 1 --base-port $((base_port + 3))
  single_node second up --nodes 1 --base-port $((base_port + 4))
  exits_with 2 "${tested[@]}" check --endpoints "$node,$((base_port + 4))" --timeout 60s
  grep -q 'belong to 2 different clusters' err || fail "the error does not name the cause"
  single_node second down

  data=$(dirname "$(find "$home/first" -name IDENTITY)")
  start --endpoints "$node" --timeout 60s --time 10m --report mistakes.html
  single_node first pause 1
  cp -a "$data" "$home/older"
  single_node first resume 1
  within 120 has_completed $(($(completed) + 600))
  single_node first kill 1
  rm -r "$data"
  mv "$home/older" "$data"
  sleep 1 # Even a fast restart must count as an outage.
  single_node first restart 1
  within 120 has_completed $(($(completed) + 600))
  kill -INT "$pid"
  finishes_with 10
  matches "$(head -n 1 out)" '^Lost writes' "the first finding"
  grep -q "answered by $node" out || fail "the check does not name the endpoint"
  grep -q '^Outage of group .*default' out || fail "the check does not report the outage of another keyspace"
  grep -q '^The check was interrupted after' out || fail "the check does not say that it was interrupted"
  single_node first down
}

test_etcd() {
  command -v etcd >/dev/null || { echo "skipped etcd: it is not installed"; return; }
  local url=http://127.0.0.1:$((base_port + 5)) peer=http://127.0.0.1:$((base_port + 6)) member
  etcd --data-dir "$home/etcd" --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls "$peer" \
    --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" --bcrypt-cost 4 >"$home/etcd.log" 2>&1 &
  member=$!
  etcdctl() { command etcdctl --endpoints "$url" --command-timeout 60s "$@"; }
  within 120 etcdctl put a/etcd/0-0 kept
  quietly etcdctl user add root:secret
  quietly etcdctl user grant-role root root
  quietly etcdctl auth enable
  exits_with 8 "${tested[@]}" check --etcd --endpoints "$url" --timeout 60s
  # KvStore's CA must not switch an endpoint without a scheme to TLS.
  local signed_in=(--etcd --endpoints "${url#http://}" --user root --timeout 60s --report etcd.html)
  KVCTL_CA=kvstore.crt KVCTL_PASSWORD=secret exits_with 0 "${tested[@]}" check "${signed_in[@]}" --time 3s
  same "$(tail -n 1 out)" Linearizable "the verdict"
  grep -q '^Left out: the workload seats .*no indexes' out || fail "the check does not say that it booked no seats"
  KVCTL_PASSWORD=secret exits_with 11 "${tested[@]}" check --etcd --user root --timeout 60s --report etcd.html --time 1s \
    --endpoints "$url,$((base_port + 3)),$((base_port + 4))"
  same "$(grep -c '^Endpoint .*: not tested' out)" 2 "the number of endpoints that were not tested"
  same "$(etcdctl --user root:secret get --prefix '' | paste -s -d ' ')" "a/etcd/0-0 kept" "the keys of etcd"

  # A store that stops for good gives no pass, and the output names the keys that remain.
  KVCTL_PASSWORD=secret start "${signed_in[@]}" --time 20s
  kill -KILL $member
  finishes_with 1
  same "$(tail -n 1 out)" Unknown "the verdict"
  grep -q 'does not pass: the final reads were not answered' out || fail "Unknown is not explained"
  grep -q 'etcdctl del --prefix kvstore-check-' err || fail "the remaining keys are not named"
  kill $member 2>/dev/null || true
}

test_tool() {
  quietly dotnet tool install kvctl --version "$test_version" --source "$feed" --tool-path "$home/tool"
  tested=("${as_user[@]}" "$home/tool/kvctl")
  rm -rf ./* "${home:?}"/tmp/*
  test_temporary
}

# Inspects the assemblies from which tools/archive has made the runner.
test_trimmed() {
  local project=$root/jepsen/KvStore.Jepsen
  mkdir "$home/handlers"
  cp "$root/tests/scripts/check/TrimmedHandlers.cs" "$home/handlers"
  cat >"$home/handlers/handlers.csproj" <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <TargetFramework>net10.0</TargetFramework>
    <OutputType>Exe</OutputType>
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
</Project>
END
  quietly dotnet build "$home/handlers" -o "$home/handlers/out" -m:1 -p:RunAnalyzers=false -p:NuGetAudit=false
  quietly locking_checkout dotnet "$home/handlers/out/handlers.dll" \
    "$project/obj/$configuration"/net10.0/linux-*/linked "$project/bin/$configuration"/net10.0/linux-*
}

cases=(temporary usage killed interrupted running mistakes etcd)
[ $# -gt 0 ] || cases+=(trimmed tool)
[ $# -lt 2 ] || cases=("${@:2}")
for subject in "${cases[@]}"; do
  "test_$subject"
  echo "= $subject"
done
