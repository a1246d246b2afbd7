using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>
/// Runs on a group's leader, and refuses a writing etcd transaction whose results may be too large for the node's
/// memory limit. Every replica builds the results during apply, where it can neither wait for memory nor refuse the
/// transaction on its own. The size is estimated from the current values, for the branch that returns more.
/// </summary>
internal sealed class ResultAdmission(OwnedRange owned, long bytesMax)
{
    /// <summary>The size of a returned key's revisions, version, lease and framing.</summary>
    private const long OverheadBytesPerKey = 64;

    /// <summary>Returns why the commands must not be proposed, or null. It may read index pages.</summary>
    public static NodeError? Check(GroupReplica replica, OwnedRange owned, ValidatedCommands commands, MemoryPlan plan)
    {
        var bytesMax = plan.TransactionResultBytes;
        if (bytesMax >= TransactionLimits.EtcdResponseBytesMax || !owned.Descriptor.IsEtcd
            || commands.HasOnlyBlindWrites)
            return null;
        try
        {
            var admission = new ResultAdmission(owned, bytesMax);
            return RangeCommands.Parser.ParseFrom(commands.Bytes.Span).Commands
                .Any(command => command.Transaction is { } each && admission.BytesOf(each) > bytesMax)
                ? new NodeError(NodeErrorCode.InvalidArgument,
                    $"the results of the transaction may exceed {bytesMax} bytes, which is the most that this node's "
                    + "memory limit allows; read the values separately and in pages, or raise the memory limit")
                : null;
        }
        catch (Exception failure) when (ReadFailures.Translate(replica, failure) is { } error)
        {
            return error;
        }
    }

    private long BytesOf(Transaction transaction) =>
        Math.Max(Total(transaction.Success.Select(BytesOf)), Total(transaction.Failure.Select(BytesOf)));

    private long BytesOf(TransactionOperation operation) => operation switch
    {
        { Transaction: { } nested } => BytesOf(nested),
        { Get: { CountOnly: false } get } => BytesIn(
            get.HasEnd ? new KeyBounds(get.Key.Memory, get.End.Memory) : KeyBounds.Single(get.Key.Span),
            get.KeysOnly ? ScanContent.KeysOnly : ScanContent.KeysAndValues, get.Limit),
        { Delete: { ReturnPrevious: true } delete } => BytesIn(
            delete.HasEnd ? new KeyBounds(delete.Key.Memory, delete.End.Memory) : KeyBounds.Single(delete.Key.Span)),
        { Put: { ReturnPrevious: true } put } => BytesIn(KeyBounds.Single(put.Key.Span)),
        _ => 0,
    };

    /// <param name="keys">The interval that is returned.</param>
    /// <param name="content">Whether the values are returned too.</param>
    /// <param name="limit">The maximum number of returned keys, or 0 for all.</param>
    private long BytesIn(KeyBounds keys, ScanContent content = ScanContent.KeysAndValues, uint limit = 0) => Total(
        from key in IntervalSize.OfEachKey(owned.Store, keys)
            .Take(limit == 0 ? int.MaxValue : int.CreateSaturating(limit))
        select OverheadBytesPerKey + key.KeyBytes + (content == ScanContent.KeysOnly ? 0 : key.ValueBytes));

    /// <summary>Adds up the sizes, but stops as soon as they exceed the limit.</summary>
    private long Total(IEnumerable<long> sizes)
    {
        var total = 0L;
        foreach (var size in sizes)
            if ((total += size) > bytesMax) break;
        return total;
    }
}
