#!/usr/bin/env bash
# The workflows of the hosted CI pass actionlint.
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$PATH:$PWD/artifacts/monitoring/bin
command -v actionlint >/dev/null || { echo "skipped workflows: actionlint is not installed"; exit 0; }
actionlint .github/workflows/*.yml
