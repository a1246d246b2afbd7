using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Supports numbered puts whose counter and new keys lie in different ranges. A numbered put increments a counter and
/// creates keys that end in the new numbers. Those keys are unknown until the counter is locked, so the operation is
/// sent to every range that could receive them. The counter's range reports the counter's value to the other ranges.
/// </summary>
internal static class NumberedPuts
{
    /// <summary>
    /// Reads the counters that lie in these ranges, except those that hold no integer. Returns a serialized
    /// <see cref="CounterValues"/>, so the results of several groups can be concatenated.
    /// </summary>
    public static byte[] ReadCounters(List<ParticipantExecutor.RangeOperations> shares)
    {
        var found = new CounterValues();
        foreach (var (range, share) in shares)
        {
            if (OperationsOf(share).FindAll(IsNumbered) is not { Count: > 0 } puts) continue;
            foreach (var key in puts.Select(operation => operation.Put.Key).Distinct())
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
    /// Removes duplicate data from the shares (the per-range pieces of a transaction) of one group. A numbered put can
    /// appear in several shares, and only the first of them keeps the values to write. Otherwise the command that
    /// prepares the shares would grow with the number of ranges.
    /// </summary>
    public static IReadOnlyList<Transaction> WithoutRepeatedValues(IReadOnlyList<Transaction> shares)
    {
        if (shares.Count == 1 || !Repetitions(shares).Any()) return shares;
        List<Transaction> copies = [.. shares.Select(share => share.Clone())];
        foreach (var (_, repeated) in Repetitions(copies)) repeated.NumberedPut.Values.Clear();
        return copies;
    }

    /// <summary>Reverses <see cref="WithoutRepeatedValues"/>.</summary>
    public static void RestoreValues(IEnumerable<Transaction> shares)
    {
        foreach (var (first, repeated) in Repetitions(shares)) repeated.NumberedPut = first.NumberedPut;
    }

    /// <summary>
    /// Finds the numbered puts that appear in several per-range pieces of the transaction, and pairs each later
    /// occurrence with the first one.
    /// </summary>
    private static IEnumerable<(AtomicUpdate First, AtomicUpdate Repeated)> Repetitions(IEnumerable<Transaction> shares)
    {
        Dictionary<int, AtomicUpdate> firsts = [];
        foreach (var (position, operation) in shares.SelectMany(share => OperationsOf(share).Index()))
            if (IsNumbered(operation) && !firsts.TryAdd(position, operation.Put.Update))
                yield return (firsts[position], operation.Put.Update);
    }

    private static bool IsNumbered(TransactionOperation operation) => operation.Put?.Update?.NumberedPut is not null;

    private static List<TransactionOperation> OperationsOf(Transaction transaction)
    {
        List<TransactionOperation> all = [.. transaction.Success, .. transaction.Failure];
        return all.TrueForAll(operation => operation.Transaction is null) ? all
            : [.. all.SelectMany(operation => operation.Transaction is { } inner ? OperationsOf(inner) : [operation])];
    }
}
