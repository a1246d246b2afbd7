#!/usr/bin/env bash
# The commands that tools/up prints must work when they are pasted into the shell that ran it.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
build_product
claim_cluster
unset KVCTL_ENDPOINTS KVCTL_COMMAND
trap '"$kvctl" local down --wipe --directory "$directory/c" >/dev/null 2>&1 || true; rm -rf "$directory"' EXIT
for folder in "$root" "$directory"; do
  cd "$folder"
  # Reduce PATH, because an installed kvctl would let the printed commands work even if they did not find this
  # checkout's kvctl.
  env PATH=/usr/bin:/bin:"$(dirname "$(command -v dotnet)")" "$root/tools/up" --directory "$directory/c" --base-port "$base_port" >"$directory/out"
  sed -n '/^Try:/,$s/^  //p' "$directory/out" >"$directory/try"
  env PATH=/usr/bin:/bin:"$(dirname "$(command -v dotnet)")" bash -euo pipefail "$directory/try" >"$directory/said" || { cat "$directory/try"; exit 1; }
  grep -q '^hello$' "$directory/said"
done
