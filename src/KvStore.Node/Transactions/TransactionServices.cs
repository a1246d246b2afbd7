using KvStore.Node.Measures;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.StateMachine.Commands;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Transactions;

/// <summary>The thread-safe collaborators that all <see cref="GroupTransactions"/> of a node share.</summary>
internal sealed record TransactionServices(NodeOptions Options, Func<NodeView> View, ITimeSource Time,
    Func<DateTimeOffset> WallClock, GroupExistenceCheck Groups, HandOffWriteRetrier Moving, TransactionCounts Counts,
    ILogger Logger)
{
    /// <summary>Submits a batch at the beginning of the write path.</summary>
    public required Action<WriteBatch> Propose { get; init; }

    /// <summary>Receives the results of a batch that has waited for key locks.</summary>
    public required Action<WriteBatch, CommandResult[]> Answer { get; init; }

    public IReplicaObserver? Observer { get; init; }

    public LockOwners Owners { get; } = new();
}
