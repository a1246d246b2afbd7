#!/usr/bin/env bash
# Validates the operational files in config/ with the programs that consume them. monitoring/install-tools.sh installs
# some of these programs.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
cd "$root"
PATH=$PATH:$root/artifacts/monitoring/bin
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
# has PROGRAM: true if the program is installed. Otherwise it reports that the program's checks are skipped.
has() { command -v "$1" >/dev/null || { echo "skipped $1: it is missing"; return 1; }; }

if has promtool; then
  promtool check config config/prometheus/prometheus.yml
  promtool check config --syntax-only config/prometheus/secure.yml config/compose/prometheus.yml
  promtool test rules tests/scripts/monitoring/alerts.test.yml
  while read -r alert; do
    grep -q "alertname=\"$alert\"" tests/scripts/monitoring/alerts.test.yml || fail "$alert has no test"
  done < <(sed -n 's/.*- alert: //p' config/prometheus/alerts.yml)
  # The dashboard's queries are wrapped in rules, so that promtool can check them.
  { echo "groups: [{ name: dashboard, rules: ["; grep -oE '"expr": "([^"\\]|\\.)*"' config/grafana/dashboard.json | sort -u | awk '{ print "{ record: panel_" NR ", " $0 " }," }'; echo "] }]"; } >"$home/dashboard.yml"
  promtool check rules "$home/dashboard.yml" | grep -E '[1-9][0-9] rules found'
fi

if has systemd-analyze; then
  # systemd-analyze requires the program to exist. It only warns about unknown settings, so any output is a failure.
  sed 's|^ExecStart=[^ ]*|ExecStart=/bin/true|' config/systemd/kvstore.service >"$home/kvstore.service"
  systemd-analyze verify "$home/kvstore.service" 2>&1 | tee "$home/said"
  [ ! -s "$home/said" ]
fi

if has kubectl; then kubectl kustomize config/kubernetes >/dev/null; fi

if docker compose version >/dev/null 2>&1; then docker compose -f config/compose/compose.yaml config -q
elif has docker-compose; then docker-compose -f config/compose/compose.yaml config -q; fi
