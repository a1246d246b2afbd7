using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Supports numbered puts whose counter and new keys lie in different ranges. The new keys are unknown until the
/// counter is locked, so the operation is part of the share (the piece of a transaction in one range) of every range
/// that could receive them. The counter's range reports the counter's value to the other ranges.
/// </summary>
internal static class NumberedPuts
{
    /// <summary>
    /// Reads the counters that lie in these ranges, except those that hold no integer. Returns a serialized
    /// <see cref="CounterValues"/>, so the results of several groups can be concatenated.
    /// </summary>
    public static byte[] ReadCounters(List<PartExecutor.RangeOperations> shares)
    {
        var found = new CounterValues();
        foreach (var (range, share) in shares)
        {
            foreach (var key in OperationsOf(share).Where(IsNumbered).Select(operation => operation.Put.Key).Distinct())
            {
                long number = 0;
                if (range.Descriptor.Contains(key.Span) && (!range.Store.TryReadNewest(key.Span, out var stored)
                    || DecimalInteger.TryParse(stored.Value.Span, out number)))
                    found.Counters.Add(new CounterValue { Key = key, Value = number });
            }
        }
        return found.ToByteArray();
    }

    /// <summary>
    /// Returns the shares of one group with the values of each numbered put only in its first share. Otherwise the
    /// command that prepares them would grow with the number of ranges.
    /// </summary>
    public static IReadOnlyList<Transaction> WithoutRepeatedValues(IReadOnlyList<Transaction> shares)
    {
        if (!Repetitions(shares).Any()) return shares;
        List<Transaction> copies = [.. shares.Select(share => share.Clone())];
        foreach (var (_, repeated) in Repetitions(copies)) repeated.NumberedPut.Values.Clear();
        return copies;
    }

    /// <summary>Reverses <see cref="WithoutRepeatedValues"/>.</summary>
    public static void RestoreValues(IEnumerable<Transaction> shares)
    {
        foreach (var (first, repeated) in Repetitions(shares)) repeated.NumberedPut = first.NumberedPut;
    }

    /// <summary>Finds the numbered puts that an earlier share has at the same position.</summary>
    private static IEnumerable<(AtomicUpdate First, AtomicUpdate Repeated)> Repetitions(IEnumerable<Transaction> shares)
    {
        Dictionary<int, AtomicUpdate> firsts = [];
        foreach (var (position, operation) in shares.SelectMany(share => OperationsOf(share).Index()))
            if (IsNumbered(operation) && !firsts.TryAdd(position, operation.Put.Update))
                yield return (firsts[position], operation.Put.Update);
    }

    private static bool IsNumbered(TransactionOperation operation) => operation.Put?.Update?.NumberedPut is not null;

    private static IEnumerable<TransactionOperation> OperationsOf(Transaction transaction)
    {
        foreach (var operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.Transaction is null) yield return operation;
            else foreach (var nested in OperationsOf(operation.Transaction)) yield return nested;
        }
    }
}
