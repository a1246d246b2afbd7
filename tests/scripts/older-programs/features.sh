# Each ClusterFeature that the previous release lacks needs a function use_FEATURE here. older-programs.sh calls them in
# their order after it has raised the cluster version, while the programs of the previous release are still running.
# A step uses the feature with `ctl`, which is today's kvctl, or is empty if no client can observe the feature.

use_StaleOnlyStandbys() { :; } # Only a standby behaves differently, and the follower sends no transactions.
use_TrialPromotions() { :; }   # The script ends with a trial promotion of its standby.
use_ClosedRestores() { :; }    # The script ends with the restore of a whole cluster.

# Only the web console signs out.
use_SignOuts() { :; }

use_CountedDowntime() { :; }

use_DroppedGrants() {
  quietly ctl keyspace create dropped-grants
  quietly ctl keyspace drop dropped-grants --yes
}

use_OwnLocksByDefault() { quietly ctl keyspace create own-by-default; }

# The SDKs and kvctl take the snapshots of their scans themselves.
use_SnapshotScans() { :; }

# Only the SDKs send such requests, and they store what single writes would store.
use_OrderedWrites() { :; }

use_LeasedCounters() {
  local lease
  lease=$(ctl lease grant 1h)
  quietly ctl put features/leased-counter 1 --lease "$lease"
  quietly ctl incr features/leased-counter
  quietly ctl lease revoke "$lease"
}
