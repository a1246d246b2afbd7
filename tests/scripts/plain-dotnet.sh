#!/usr/bin/env bash
# Runs `dotnet build` and `dotnet test` as a .NET developer does, in the default configuration, which is Debug.
# It builds the whole solution, and runs the tests of one small project.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT

cd "$root"
# A developer's shell has none of the variables of tools/test.
unset KV_STRICT KV_PROGRAMS KV_BUSY_MACHINE KVSTORE_SERVER KVCTL_COMMAND

quietly locking_checkout dotnet build
quietly dotnet test tests/KvStore.Raft.Tests --no-build
# This also fails if no test was found.
projects=$(grep -c '^Passed!' "$directory/log")
echo "= test projects that passed in Debug: $projects"
