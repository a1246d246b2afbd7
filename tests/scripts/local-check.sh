#!/usr/bin/env bash
# Runs the README's tools/kvctl check, briefly. check.sh tests the command of the release archive in depth.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/checks.sh"
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
diagnose() { tail -n 40 out err; }

tested=("$root/tools/kvctl")
check_passes
