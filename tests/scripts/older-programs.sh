#!/usr/bin/env bash
# Runs the continuous backup, the standby follower and the workers of an earlier release beside today's nodes, which use
# every newer feature (older-programs/features.sh). The programs must keep running, and both the standby and the
# restored backup must equal the cluster.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/older-programs/features.sh"
release=$previous_release
has_commit "$release" || { echo "skipped the programs of release $release: this clone lacks that commit"; exit 0; }
build_product
build_release "$release"
claim_cluster
cd "$directory"

primary=127.0.0.1:$base_port standby=127.0.0.1:$((base_port + 3)) restored=127.0.0.1:$((base_port + 6))
backup="" follower="" workers="" helper="" retry_seconds=1
export KVCTL_ENDPOINTS=$primary

ctl() { "$kvctl" "$@" --timeout 60s; }
has_exited() { ! kill -0 "$1" 2>/dev/null; }
stop() { [ -z "$1" ] || has_exited "$1" || { kill "$1"; wait "$1" || true; }; }
clean_up() {
  local each
  for each in "$backup" "$follower" "$workers" "$helper"; do stop "$each"; done
  for each in primary standby restored; do
    [ ! -d $each ] || "$kvctl" local down --wipe --directory $each >/dev/null
  done
  rm -rf "$directory"
}
trap clean_up EXIT
diagnose() { tail -n 8 ./*.log; }

start_node() { quietly "$kvctl" local up --nodes 1 --directory "$1" --base-port "${2#*:}"; }
start_backup() { backup_kvctl=$1; "$1" backup run backups --every 1s --timeout 60s >backup.log 2>&1 & backup=$!; }
start_follower() { "$1" standby run backups --endpoints "$standby" --timeout 60s >follower.log 2>&1 & follower=$!; }
upgrade_backup() { stop "$backup"; start_backup "$kvctl"; }

start_workers() {
  mkdir workers
  cp "$root/tests/scripts/older-programs/Workers.cs" workers
  cat >workers/workers.csproj <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
  <ItemGroup><Reference Include="$(dirname "$release_kvctl")/KvStore.Client.dll" /></ItemGroup>
</Project>
END
  quietly dotnet build workers -o workers/out -v q -nologo -p:RunAnalyzers=false -p:NuGetAudit=false {claim}>&-
  dotnet workers/out/workers.dll "$primary" >workers.log 2>&1 & workers=$!
}

api=http://$primary/v1/keyspaces/default
http() { quietly curl --silent --show-error --fail-with-body -X "$1" "$api/$2" -d "$3"; }
is_done() { has_exited "$workers" || curl --silent --fail "$api/keys/done/$1"; }
await_job() { within 120 is_done "$1"; same "$(ctl get "done/$1")" "1 users" "the result of the job $1"; }
run_job() { http PUT "queues/mail/jobs/$1" "$1"; await_job "$1"; }

require_running() {
  local each
  for each in backup follower workers; do ! has_exited "${!each}" || fail "the process of the $each has exited"; done
}

content_of() {
  local keyspace
  ctl export --all-keyspaces --endpoints "$1"
  for keyspace in default stated; do
    ctl index list --keyspace $keyspace --endpoints "$1" | awk '{ print $1, $2, $3, $4 }'
  done
}

start_node primary "$primary"
start_node standby "$standby"
quietly ctl put users/1 '{"email": "ann@example.com"}'
quietly ctl index create users/ email --field /email --unique
start_backup "$release_kvctl"
start_follower "$release_kvctl"
start_workers
within 120 grep -q "following the log" follower.log

mapfile -t steps < <(grep -o '^use_[A-Za-z]*' "$root/tests/scripts/older-programs/features.sh")
for step in "${steps[@]}"; do
  subject="$release: $step"
  $step
  require_running
done

subject=$release
run_job last
quietly ctl standby verify backups --endpoints "$standby" --primary "$primary" --wait 2m
require_running
! grep "gap" backup.log || fail "the backup has a gap"

# The standby has followed the backup up to the last job, so the backup has every write.
start_node restored "$restored"
quietly ctl restore backups --endpoints "$restored"
content_of "$primary" >primary.content
for copy in "$standby" "$restored"; do
  content_of "$copy" >copy.content
  quietly diff primary.content copy.content
done
echo "= $release: the backup, the standby and the workers"
