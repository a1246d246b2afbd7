#!/usr/bin/env bash
# The release archive, unpacked as docs/start/install.md describes: its checksum matches, and both programs run.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
# Publishing the portable programs would replace the ones that other tests are running.
[ -z "${KV_CPU:-}" ] || { echo "skipped release-archive: KV_CPU is set"; exit 0; }
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
cd "$home"
fail() { echo "$1"; exit 1; }

"$root/tools/archive" . >listing
sha256sum --check --strict SHA256SUMS | grep -x 'kvstore-.*-linux-.*\.tar\.gz: OK' >checked || fail "SHA256SUMS does not cover the archive"
mkdir installed
tar xzf kvstore-*.tar.gz -C installed --strip-components=1
[ "$(installed/KvStore.Server --version)" = "$("$server" --version)" ] || fail "the server in the archive does not run"
[ "$(installed/kvctl --version)" = "$("$kvctl" --version)" ] || fail "kvctl in the archive does not run"
for file in LICENSE THIRD-PARTY-NOTICES.md dotnet/{LICENSE,ThirdPartyNotices}.txt config/systemd/kvstore.{service,sysusers}; do [ -s "installed/$file" ] || fail "the archive lacks $file"; done
diff -r "$root/src/KvStore.Protocol/Protos/kvstore/v1" installed/protos/kvstore/v1 || fail "the archive lacks the .proto files of the gRPC API"
