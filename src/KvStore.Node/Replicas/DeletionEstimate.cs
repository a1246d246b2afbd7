using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>
/// Estimates the memory that a transaction's deletions need, in units of <see cref="DeletionMemory.BytesPerKey"/>.
/// </summary>
internal sealed class DeletionEstimate(OwnedRange owned, long keysMax)
{
    /// <summary>
    /// The factor by which an interval's cost is multiplied if <see cref="StagedWrites"/> must stage its deletion key
    /// by key.
    /// </summary>
    private const int KeyByKeyFactor = 2;

    /// <summary>The earlier writes of the branch, including both branches of its nested transactions.</summary>
    private readonly List<KeyBounds> _written = [];
    private int _intervals;

    /// <summary>
    /// Returns an upper bound without reading any keys. It lets most deletions skip counting their keys.
    /// </summary>
    public static long UpperBound(OwnedRange owned, long commands)
    {
        var visited = owned.Descriptor.IsEtcd ? TransactionLimits.EtcdKeysVisitedMax : TransactionLimits.KeysVisitedMax;
        return KeyByKeyFactor * Math.Min(owned.Store.Keys, commands * visited)
            * DeletionMemory.BytesPerKeyMax(owned.Store) / DeletionMemory.BytesPerKey;
    }

    /// <summary>
    /// Estimates by counting keys. Counting in an interval stops soon after it exceeds <paramref name="keysMax"/>.
    /// </summary>
    public static long Of(Transaction transaction, OwnedRange owned, long keysMax) => Math.Max(
        transaction.Success.Sum(new DeletionEstimate(owned, keysMax).Add),
        transaction.Failure.Sum(new DeletionEstimate(owned, keysMax).Add));

    private long Add(TransactionOperation operation)
    {
        if (operation.Transaction is { } nested) return Math.Max(nested.Success.Sum(Add), nested.Failure.Sum(Add));
        if (operation.Delete is { HasEnd: true } interval) return AddInterval(interval);
        if ((operation.Put?.Key ?? operation.Delete?.Key) is { } key) _written.Add(KeyBounds.Single(key.Span));
        return operation.Delete is null ? 0 : 1;
    }

    private long AddInterval(TransactionDelete delete)
    {
        var keys = new KeyBounds(delete.Key.Memory, delete.End.Memory).Within(owned.Descriptor.Keys);
        var isKeyByKey =
            ++_intervals > StagedWrites.IntervalsMax || delete.ReturnPrevious || _written.Exists(keys.Overlaps);
        _written.Add(keys);
        var bytes = DeletionMemory.Of(owned.Store, keys, (keysMax + 1) * DeletionMemory.BytesPerKey);
        return (isKeyByKey ? KeyByKeyFactor : 1) * bytes / DeletionMemory.BytesPerKey;
    }
}
