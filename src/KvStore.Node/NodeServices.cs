using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node;

/// <summary>The world as a node sees it: everything that simulation replaces.</summary>
public sealed record NodeServices(IFileSystem FileSystem, IRecordStoreFactory RecordStores, ITimeSource Time,
    ITransport Transport, IWorkerHost Workers, ILoggerFactory Loggers, ulong Seed)
{
    /// <summary>The wall clock, which dates writes for a continuous backup and decides nothing else.</summary>
    internal Func<DateTimeOffset> WallClock { get; init; } = TimeProvider.System.GetUtcNow;

    /// <summary>Sees what replicas log and apply; null: nobody looks.</summary>
    internal Replicas.IReplicaObserver? Observer { get; init; }

    /// <summary>
    /// What the workers count; null: nobody asks, and they look at the clock no more often than they must.
    /// </summary>
    internal Measures.NodeMeasures? Measures { get; init; }

    /// <summary>Measures the process. Without it, the node never considers itself short of memory.</summary>
    internal Memory.IMemoryGauge? MemoryGauge { get; init; }

    /// <summary>Receives elections and changes of the cluster map, or is null.</summary>
    internal Replicas.IClusterEvents? Events { get; init; }

    /// <summary>Receives a description of each stage of opening the node, on any thread.</summary>
    internal Action<string>? ReportStartupStage { get; init; }

    /// <summary>The meta group holds a few records.</summary>
    internal IRecordStoreFactory RecordStoresOf(GroupId group) =>
        group == GroupId.Meta ? RecordStores.ForFewRecords : RecordStores;
}
