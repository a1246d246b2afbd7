using System.Collections.Concurrent;

namespace KvStore.Client.Internal.Leases;

/// <summary>Holds one <see cref="LeaseKeeper"/> for each group that owns leases of this client.</summary>
internal sealed class LeaseKeepers(KvClient client, LeaseCalls calls)
{
    private readonly ConcurrentDictionary<ulong, LeaseKeeper> _keepers = new();

    public LeaseKeeper Of(KvLeaseId lease) =>
        _keepers.GetOrAdd(LeaseCalls.GroupOf(lease), group => new LeaseKeeper(group, client, calls));
}
