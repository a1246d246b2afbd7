#!/usr/bin/env bash
# Installs the other gRPC implementations that the interoperability tests use: Python's grpcio from Debian, and
# @grpc/grpc-js into artifacts/interop/node. It also installs the system tools that the test scripts need. Run it as root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)

packages=(python3-grpcio python3-protobuf protobuf-compiler protobuf-compiler-grpc nftables iproute2 procps curl xz-utils zstd)
command -v clang >/dev/null || command -v gcc >/dev/null || packages+=(gcc libc6-dev zlib1g-dev)
command -v systemd-analyze >/dev/null || packages+=(systemd)
command -v node >/dev/null && command -v npm >/dev/null || packages+=(nodejs npm)
missing=()
for package in "${packages[@]}"; do
  [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
done

if [ ${#missing[@]} -gt 0 ]; then
  export DEBIAN_FRONTEND=noninteractive
  apt-get install -y -q --no-install-recommends "${missing[@]}" || { apt-get update -q; apt-get install -y -q --no-install-recommends "${missing[@]}"; }
fi

cache="$root/artifacts/interop/node"
mkdir -p "$cache"
if ! cmp -s "$here/node/package-lock.json" "$cache/package-lock.json" || [ ! -d "$cache/node_modules/@grpc/grpc-js" ]; then
  cp "$here/node/package.json" "$here/node/package-lock.json" "$cache/"
  rm -rf "$cache/node_modules"
  npm ci --prefix "$cache" --ignore-scripts --no-audit --no-fund
fi
