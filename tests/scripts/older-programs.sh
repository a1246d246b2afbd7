#!/usr/bin/env bash
# Runs programs of the previous release while its nodes are upgraded, the cluster version rises, and the new features
# are used (older-programs/features.sh): kvctl with a watch, a continuous backup and a standby follower, and a worker for
# each SDK. The programs must keep working, and both the standby and the restored backup must equal the cluster.
# usage: tests/scripts/older-programs.sh [NODES]    1 or 3; default: 1
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/sdks.sh"
. "$root/tests/scripts/older-programs/features.sh"
need_sdk_tools older-programs
has_commit "$previous_release" || { echo "skipped older-programs: this clone lacks release $previous_release"; exit 0; }
build_product
build_release "$previous_release"
claim_cluster
cd "$directory"

sources=$root/tests/scripts/older-programs
nodes=${1:-1}
primary=$(seq -f 127.0.0.1:%g -s , "$base_port" $((base_port + nodes - 1)))
standby=127.0.0.1:$((base_port + 3)) restored=127.0.0.1:$((base_port + 6))
export KVCTL_ENDPOINTS=$primary KVSTORE_WalSegmentMebibytes=8 KVSTORE_DataGroups=2

ctl() { "$kvctl" --timeout 60s "$@"; }
old_ctl() { "$release_kvctl" --timeout 60s "$@"; }

# start NAME COMMAND...: starts a program that must keep running.
declare -A programs
start() { "${@:2}" >"$1.log" 2>&1 & programs[$1]=$!; }
exited() {
  local name
  for name in "${!programs[@]}"; do kill -0 "${programs[$name]}" 2>/dev/null || echo "$name"; done
}
require_running() { same "$(exited)" "" "the programs that have exited"; }
stop_programs() { kill "${programs[@]}" 2>/dev/null || true; wait; programs=(); }

clean_up() {
  local cluster
  stop_programs
  for cluster in primary standby restored; do
    [ ! -d $cluster ] || "$kvctl" local down --wipe --directory $cluster >/dev/null
  done
  rm -rf "$directory"
}
trap clean_up EXIT
diagnose() { tail -n 8 ./*.log; }

features_in() { grep -oP 'readonly ClusterFeature \K\w+' "$1/src/Shared/Versions/ClusterFeature.cs" | sort; }
steps=$(sed -nE 's/^use_(\w+)\(\).*/\1/p' "$sources/features.sh")
same "$(sort <<<"$steps")" "$(comm -13 <(features_in "$release_root") <(features_in "$root"))" "the steps of features.sh"

build_workers() {
  mkdir dotnet
  cp "$sources/Workers.cs" dotnet
  cat >dotnet/workers.csproj <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
  <ItemGroup><Reference Include="$(dirname "$release_kvctl")/*.dll" Exclude="$release_kvctl.dll" /></ItemGroup>
</Project>
END
  quietly dotnet build dotnet -o dotnet/out -v q -nologo -p:RunAnalyzers=false -p:NuGetAudit=false {claim}>&-

  install_node_tools
  cp "$sources/worker.mjs" .
  cp -r "$release_root/clients/typescript/src" typescript
  echo '{ "type": "module" }' >package.json
  mapfile -t files < <(find typescript -name '*.ts')
  quietly compile_unchecked "${files[@]}"
}

# On a busy machine, the nodes can need longer to start than kvctl waits. Repeating `local up` continues the wait.
require_slow_start() { grep -q "is not ready after" "$directory/log" || fail "$(cat "$directory/log")"; }

# start_nodes KVCTL DIRECTORY BASE_PORT COUNT
start_nodes() {
  local up=("$1" --timeout 60s local up --directory "$2" --base-port "$3" --nodes "$4")
  for _ in {1..4}; do
    ! "${up[@]}" >"$directory/log" 2>&1 || return 0
    require_slow_start
  done
  quietly "${up[@]}"
}

start_node() { start_nodes "$kvctl" "$1" "${2#*:}" 1; }

restart_node() {
  ! ctl local restart "$1" --directory primary >"$directory/log" 2>&1 || return 0
  require_slow_start
  start_nodes "$kvctl" primary "$base_port" "$nodes"
}

http() {
  quietly curl --silent --show-error --fail-with-body --noproxy '*' -X "$1" \
    "http://127.0.0.1:$base_port/v1/keyspaces/default/$2" -d "$3"
}
has_watched() { [ -n "$(exited)" ] || grep -q "done/$1" watch.log; }
is_watching() { http PUT keys/done/probe 1; has_watched probe; }

# run_jobs STAGE: each worker must complete a job, and the watch must report its result.
run_jobs() {
  local worker
  subject=$1
  for worker in dotnet python typescript; do http PUT "queues/$worker/jobs/$1" "$1/$worker"; done
  http PUT "schedulers/dotnet/jobs/$1" "{\"atMs\": 1, \"payload\": \"$1/scheduler\"}"

  for worker in dotnet python typescript scheduler; do within 120 has_watched "$1/$worker"; done
  require_running
  same "$(old_ctl scan "done/$1/" | cut -f 2 | paste -s -d ,)" "1 users,1 users,1 users,1 users" "the results of the jobs"
}

# These writes give the backup leases, expiry, a second keyspace and a per-tenant index.
write_varied_content() {
  quietly old_ctl put leased 1 --lease "$(old_ctl lease grant 1h)"
  quietly old_ctl put expiring 1 --ttl 1s
  quietly old_ctl keyspace create tenants
  quietly old_ctl put t/acme/1 '{"email": "ann@example.com"}' --keyspace tenants
  quietly old_ctl index create t/ email --field /email --per-tenant --unique --keyspace tenants
  within 120 is_missing expiring
}
is_missing() { old_ctl get "$1"; [ $? = 3 ]; }

content_of() {
  local keyspace
  # A copy has lease ids of its own.
  ctl export --all-keyspaces --endpoints "$1" | sed -E 's/"lease":"\w+"/"lease"/'
  for keyspace in default tenants; do
    ctl index list --keyspace $keyspace --endpoints "$1" | awk '{ print $1, $2, $3, $4 }'
  done
}

build_workers
KVSTORE_SERVER=$release_server start_nodes "$release_kvctl" primary "$base_port" "$nodes"
start_node standby "$standby"
quietly old_ctl put users/1 '{"email": "ann@example.com"}'
quietly old_ctl index create users/ email --field /email --unique

start watch "$release_kvctl" --timeout 60s watch --prefix done/
start backup "$release_kvctl" --timeout 60s backup run backups --every 1s
start follower "$release_kvctl" --timeout 60s standby run backups --endpoints "$standby"
start dotnet dotnet dotnet/out/workers.dll "$primary"
start python env PYTHONPATH="$release_root/clients/python/src" python3 "$sources/worker.py" "$primary"
start typescript node worker.mjs "$primary"
within 120 grep -q "following the log" follower.log
within 120 is_watching
run_jobs before

for node in $(seq "$nodes"); do
  restart_node "$node"
  run_jobs "node-$node"
done

quietly ctl cluster upgrade
upgraded=$(tail -n 1 "$directory/log")
for step in $steps; do
  subject=$step
  "use_$step"
  require_running
done
write_varied_content
run_jobs after

quietly ctl standby verify backups --endpoints "$standby" --primary "$primary" --wait 2m
require_running
! grep "gap" backup.log || fail "the backup has a gap"
stop_programs

# The standby has followed the backup up to the last job, so the backup has every write. It must be open for an export.
quietly ctl standby promote backups --trial --yes --endpoints "$standby"
start_node restored "$restored"
quietly ctl restore backups --endpoints "$restored"
content_of "$primary" >primary.content
for copy in "$standby" "$restored"; do
  content_of "$copy" >copy.content
  quietly diff primary.content copy.content
done
echo "= the programs of $previous_release at $upgraded"
