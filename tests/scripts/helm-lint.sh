#!/usr/bin/env bash
# The Helm chart passes helm lint.
exec bash "$(dirname "$0")/chart.sh" --lint
