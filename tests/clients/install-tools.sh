#!/usr/bin/env bash
# Installs Python with the packages that tests/scripts/clients.sh needs into artifacts/clients, from conda-forge.
# Node.js comes from tests/console/install-tools.sh.
set -euo pipefail
tools=$(cd "$(dirname "$0")/../.." && pwd)/artifacts/clients
[ ! -x "$tools/bin/pytest" ] || exit 0
command -v micromamba >/dev/null || { echo "micromamba is missing, so the tools of the Python SDK are not installed."; exit 0; }
micromamba create -y -q -p "$tools" -c conda-forge python=3.11 pip httpx=0.28 flit-core=4 mypy=2.3 ruff=0.16 pytest=9
