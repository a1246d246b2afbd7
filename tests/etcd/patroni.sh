#!/usr/bin/env bash
# A two-node Patroni cluster keeps its leader while any one KvStore node is down, and fails over when its leader dies.
# quick: kills only the node that leads the keyspace
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"

if [ $mode = install ]; then
  install_debian patroni python3-etcd postgresql
  exit 0
fi
/usr/bin/python3 -c 'import patroni, etcd' 2>/dev/null || missing Patroni
compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing PostgreSQL

start_cluster
# Run the test as a background job, because the exit trap stops only background jobs.
/usr/bin/python3 "$root/tests/etcd/patroni/failover.py" "$endpoints" $((base_port + 3)) "$kvctl" $mode &
wait $!
