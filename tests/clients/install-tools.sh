#!/usr/bin/env bash
# Installs Python with the packages that tests/scripts/clients.sh needs into artifacts/clients, from conda-forge, or
# updates an earlier installation. Node.js comes from tests/console/install-tools.sh.
set -euo pipefail
tools=$(cd "$(dirname "$0")/../.." && pwd)/artifacts/clients
# The SDK needs only httptools and certifi. The tests need httpx, which also installs certifi as a dependency.
packages=(python=3.11 pip flit-core=4 mypy=2.3 ruff=0.16 pytest=9 sphinx=9 httptools=0.7 httpx=0.28 anyio=4 pydantic=2
  opentelemetry-sdk=1 freezegun=1 time-machine=3)
[ "$(cat "$tools/packages" 2>/dev/null)" != "${packages[*]}" ] || exit 0
command -v micromamba >/dev/null || { echo "micromamba is missing, so the tools of the Python SDK are not installed."; exit 0; }
if [ -d "$tools/conda-meta" ]; then action=install; else action=create; fi
micromamba $action -y -q -p "$tools" -c conda-forge "${packages[@]}"
echo "${packages[*]}" >"$tools/packages"
