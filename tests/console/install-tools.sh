#!/usr/bin/env bash
# Installs what the console's browser tests need from Debian's packages. Run it as root.
set -euo pipefail
missing=()
command -v chromium >/dev/null || missing+=(chromium fonts-dejavu-core)
command -v npm >/dev/null || missing+=(nodejs npm)
command -v strace >/dev/null || missing+=(strace)
PATH=$PATH:/usr/sbin command -v nft >/dev/null || missing+=(nftables)
[ ${#missing[@]} -gt 0 ] || exit 0
export DEBIAN_FRONTEND=noninteractive
install() { apt-get install -y -q --no-install-recommends "${missing[@]}"; }
install || { apt-get update -q; install; }
