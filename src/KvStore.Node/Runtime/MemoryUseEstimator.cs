using KvStore.Node.Memory;
using KvStore.Node.Replicas;
using KvStore.Node.Transport;
using KvStore.Node.Watches;
using KvStore.StateMachine;
using KvStore.Storage.Engine;

namespace KvStore.Node.Runtime;

/// <summary>
/// Estimates how much memory a node uses for each purpose, from the counters of its components. Thread-safe.
/// </summary>
internal sealed class MemoryUseEstimator(Func<NodeView> view, IRecordStoreFactory stores, WatchHub watches,
    ITransport transport, MemoryPressure memory)
{
    private const long StoredLeaseBytes = 48;

    /// <summary>The serialized size of the largest group's sessions, locks, leases and prepared transactions.</summary>
    public long LargestStateBytes() => view().Replicas.Select(replica => replica.Machine).OfType<GroupStateMachine>()
        .Select(machine => machine.SessionBytes + machine.Locks.Bytes + machine.Parts.Bytes
            + machine.Leases.Count * StoredLeaseBytes).DefaultIfEmpty().Max();

    /// <summary>The memory that the indexes have freed, but keep for later writes.</summary>
    public long SpareBytes() => stores.SpareIndexBytes
        + view().Replicas.Sum(replica => replica.Machine?.Owned.All.Sum(range => range.Store.SpareIndexBytes) ?? 0);

    public List<MemoryUse> Estimate()
    {
        var replicas = view().Replicas.ToList();
        var machines = replicas.Select(replica => replica.Machine).OfType<GroupStateMachine>().ToList();
        return
        [
            new("records", stores.RecordBytes),
            new("cache", stores.Cache?.Bytes ?? 0),
            new("index", stores.Index?.UsedBytes ?? 0),
            new("watches", watches.Bytes + memory.StreamBytes),
            new("sessions", machines.Sum(machine => machine.SessionBytes)),
            new("leases", machines.Sum(machine => machine.Leases.Bytes + machine.Locks.Bytes)),
            new("transactions", machines.Sum(machine => machine.Parts.Bytes)),
            new("queues", replicas.Sum(replica => replica.QueuedBytes) + transport.QueuedBytes),
        ];
    }
}
