#!/usr/bin/env bash
# Random requests get the same responses, errors and events from a node as from Debian's etcd, for many seeds.
set -euo pipefail
. "$(dirname "$0")/support/lib.sh"
if [ $mode = install ]; then install_debian etcd-server etcd-client; exit; fi
command -v etcd >/dev/null || missing etcd
export KVSTORE_DIFFERENTIAL_SEEDS=${KVSTORE_DIFFERENTIAL_SEEDS:-1-40}
build tests/KvStore.Grpc.Tests
dotnet test "$root/tests/KvStore.Grpc.Tests/bin/$configuration/net10.0/KvStore.Grpc.Tests.dll" --nologo \
  --filter DifferentialTests -- RunConfiguration.TreatNoTestsAsError=true
echo "= seeds $KVSTORE_DIFFERENTIAL_SEEDS without a difference"
