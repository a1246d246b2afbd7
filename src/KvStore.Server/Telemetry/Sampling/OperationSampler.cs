using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.Server.Batches;
using KvStore.Shared.Wire;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;

namespace KvStore.Server.Telemetry.Sampling;

/// <summary>
/// Samples operations directly from their wire formats. A batch is parsed only if it contains a sample. Thread-safe.
/// </summary>
internal sealed class OperationSampler(MonotonicTime started)
{
    private const int KeysPerTransactionMax = 16;
    private const uint ResultTag = 1 << 3 | WireReader.LengthDelimited;

    /// <summary>
    /// The sampled operations. A sample's count is a number of operations, and its amount is their size in bytes.
    /// </summary>
    public Sampler Samples { get; } = new(started);

    public void Add(CallOrigin origin, KeyspaceId keyspace, ReadOnlySpan<byte> key, long bytes, MonotonicTime now)
    {
        var selection = Samples.Select(now);
        if (selection.Takes(bytes)) Samples.Add(selection, origin, keyspace, key, count: 1, bytes);
    }

    /// <param name="results">One result for each command, or none.</param>
    public void AddWrites(in ServedCall call, in ValidatedCommands commands, ReadOnlySpan<CommandResult> results,
        MonotonicTime now)
    {
        if (commands.HasOnlyBlindWrites) results = default;
        long bytes = commands.Bytes.Length;
        foreach (ref readonly var result in results) bytes += result.ContentBytes;
        var selection = Samples.Select(now);
        if (!selection.MayTake(commands.Count, bytes)) return;
        var index = 0;
        foreach (var command in RangeCommandsView.CommandBytesOf(commands.Bytes.Span))
        {
            var returned = results.IsEmpty ? 0 : results[index++].ContentBytes;
            if (selection.Takes(command.Length + returned)) AddCommand(selection, call, command, returned);
        }
    }

    /// <summary>Adds consecutive gets of a session's batch.</summary>
    /// <param name="gets">The batch from the first of these gets on.</param>
    /// <param name="results">Their serialized results, in the same order.</param>
    public void AddGets(in ServedCall call, ReadOnlySpan<byte> gets, int count, ReadOnlySpan<byte> results,
        MonotonicTime now)
    {
        var selection = Samples.Select(now);
        if (!selection.MayTake(count, gets.Length + results.Length)) return;
        var operations = RangeCommandsView.CommandBytesOf(gets);
        foreach (var result in new RepeatedFieldEnumerator(results, ResultTag))
        {
            if (!operations.MoveNext()) return;
            var bytes = operations.Current.Length + result.Length;
            if (selection.Takes(bytes))
                Samples.Add(selection, call.Origin, call.Keyspace, GetSequence.Get.Read(operations.Current).Key,
                    count: 1, bytes);
        }
    }

    private void AddCommand(in SystematicSampler selection, in ServedCall call, ReadOnlySpan<byte> command,
        long returned)
    {
        var view = CommandView.Read(command);
        if (view.Kind != CommandKind.Transaction)
        {
            Samples.Add(selection, call.Origin, call.Keyspace, view.Key, count: 1, command.Length + returned);
            return;
        }
        var keys = new TransactionKeys(view.Transaction, stackalloc TransactionKeys.KeyUsage[KeysPerTransactionMax]);
        foreach (var use in keys.Kept)
        {
            var count = (float)keys.Count / keys.Kept.Length;
            Samples.Add(selection, call.Origin, call.Keyspace, keys.KeyOf(use), count,
                count * use.Bytes + (float)returned / keys.Kept.Length);
        }
    }
}
