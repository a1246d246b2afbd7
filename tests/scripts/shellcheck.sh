#!/usr/bin/env bash
# All shell scripts pass ShellCheck, except for those of earlier releases, which must not change.
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$PATH:$PWD/artifacts/monitoring/bin
command -v shellcheck >/dev/null || { echo "skipped shellcheck: ShellCheck is not installed"; exit 0; }
# With --no-index, Git applies .gitignore, but needs no repository.
find_files() { git grep --no-index --exclude-standard -lIE "$1" -- "$2" ':!tests/releases' ':!*.md' ':!*.cs'; }
scripts=$({ find_files . '*.sh'; find_files '^#!.*[/ ](ba)?sh$' .; } | sort -u)
xargs -d '\n' shellcheck <<<"$scripts"
echo "= $(wc -l <<<"$scripts") scripts"
