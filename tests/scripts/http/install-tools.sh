#!/usr/bin/env bash
# Installs the proxies and the client generators for tests/scripts/http.sh into artifacts/http. No service is started.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
bin=$root/artifacts/http/bin
mkdir -p "$bin"
cd "$root/artifacts/http"
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

if [ ! -x "$bin/nginx" ]; then
  apt-get download -q nginx || { apt-get update -q; apt-get download -q nginx; }
  dpkg -x nginx_*.deb debian
  mv debian/usr/sbin/nginx "$bin"
  rm -r debian nginx_*.deb
fi
# Debian's Caddy is too old to change entity tags when it compresses.
if [ ! -x "$bin/caddy" ] && command -v micromamba >/dev/null; then
  micromamba create -y -q -p "$PWD/conda" -c conda-forge --no-deps caddy
  mv conda/bin/caddy "$bin"
  rm -r conda
fi
[ -x "$bin/kiota" ] || dotnet tool install Microsoft.OpenApi.Kiota --version 1.38.0 --tool-path "$bin"
[ -x "$bin/nswag" ] || dotnet tool install NSwag.ConsoleCore --version 14.8.0 --tool-path "$bin"
