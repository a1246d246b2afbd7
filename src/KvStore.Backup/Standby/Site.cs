using KvStore.Backup.Clusters;
using KvStore.Client.Standby;

namespace KvStore.Backup.Standby;

/// <summary>The calls to one of the two clusters. Tests implement them on a simulated cluster.</summary>
internal sealed record Site(IBackupCluster Cluster, IKvStandby Calls, IFencedChanges Changes);
