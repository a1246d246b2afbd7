using KvStore.Simulation.Checks;
using KvStore.StateMachine;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Compares the responses to writes with the history that the replicas have stored. An acknowledged transaction must
/// apply exactly the branch that it reports, once, and at one revision per range. The previous values that it reports
/// must be the values that it overwrote. A refused transaction must apply nothing. A transaction of unknown outcome
/// must apply one whole branch or nothing.
/// </summary>
internal sealed class AtomicWritesCheck(Findings findings, CommittedWrites log)
{
    public const string Name = "atomic writes";

    private readonly List<TrackedWrite> _writes = [];

    public TrackedWrite this[long id] => _writes[(int)id];

    /// <summary>Starts tracking a transaction, and appends the id of this write to each value that it puts.</summary>
    public TrackedWrite Begin(Transaction transaction) => Add([[], .. TagBranches(transaction, _writes.Count)]);

    /// <summary>Starts tracking a put, and appends the id of this write to its value.</summary>
    public TrackedWrite Begin(Put put)
    {
        put.Value = Steps.Bytes(ValueTag.Add(put.Value.ToStringUtf8(), _writes.Count));
        return Add([[], [put.Key.ToStringUtf8()]]);
    }

    public static void Refused(TrackedWrite write) => write.Possible = [[]];

    public static void Acknowledged(TrackedWrite write, Put put, long time) =>
        (write.Possible, write.AcknowledgedAt) = ([[put.Key.ToStringUtf8()]], time);

    public static void Acknowledged(TrackedWrite write, Transaction transaction, TransactionResponse response,
        long time)
    {
        AddResults(write, transaction, response);
        write.Possible = [[.. write.Replaced.Select(put => put.Key).Order(StringComparer.Ordinal)]];
        write.AcknowledgedAt = time;
    }

    public void Finish()
    {
        var stored = log.All.ToLookup(each => ValueTag.WriterOf(each.Write.Value));
        foreach (var write in _writes)
            if (Violation(write, [.. stored[write.Id]]) is { } violation)
            {
                findings.Report(Name, $"write {write.Id} {violation}");
                return;
            }
    }

    private static string? Violation(TrackedWrite write, List<(RangeId Range, CommittedWrite Write)> stored)
    {
        var keys = stored.Select(each => each.Write.Key).Order(StringComparer.Ordinal).ToList();
        if (!write.Possible.Any(keys.SequenceEqual))
            return $"was applied to {Describe(keys)}, but its client expects "
                + string.Join(" or ", write.Possible.Select(Describe));
        if (stored.DistinctBy(each => (each.Range, each.Write.Revision)).Count()
            > stored.DistinctBy(each => each.Range).Count())
            return $"has several revisions in one range: {string.Join(", ", stored)}";
        foreach (var (key, reported) in write.Replaced)
            if (stored.Find(each => each.Write.Key == key).Write is var applied && applied.Previous != reported)
                return $"reported that it replaced {reported ?? "nothing"}, but was stored as {applied}";
        return null;
    }

    private static string Describe(List<string> keys) => $"[{string.Join(", ", keys)}]";

    private TrackedWrite Add(List<List<string>> possible)
    {
        foreach (var keys in possible) keys.Sort(StringComparer.Ordinal);
        _writes.Add(new TrackedWrite(_writes.Count) { Possible = possible });
        return _writes[^1];
    }

    private static List<List<string>> TagBranches(Transaction transaction, long id) =>
        [.. Tag(transaction.Success, id), .. Tag(transaction.Failure, id)];

    private static List<List<string>> Tag(IEnumerable<TransactionOperation> branch, long id)
    {
        List<List<string>> paths = [[]];
        foreach (var operation in branch)
        {
            if (operation.Put is { } put)
            {
                put.Value = Steps.Bytes(ValueTag.Add(put.Value.ToStringUtf8(), id));
                foreach (var path in paths) path.Add(put.Key.ToStringUtf8());
            }
            else if (operation.Transaction is { } nested)
            {
                var tails = TagBranches(nested, id);
                paths = [.. paths.SelectMany(_ => tails, (path, tail) => path.Concat(tail).ToList())];
            }
        }
        return paths;
    }

    private static void AddResults(TrackedWrite write, Transaction transaction, TransactionResponse response)
    {
        var branch = response.Succeeded ? transaction.Success : transaction.Failure;
        for (var i = 0; i < branch.Count; i++)
        {
            var result = response.Results[i];
            if (branch[i].Put is { } put)
                write.Replaced.Add((put.Key.ToStringUtf8(), result.Put.Previous?.Value.ToStringUtf8()));
            else if (branch[i].Transaction is { } nested) AddResults(write, nested, result.Transaction);
            else if (result.Get is { } get)
                write.ReadFrom.AddRange(
                    get.Kvs.Select(found => ValueTag.WriterOf(found.Value.ToStringUtf8())).OfType<long>());
        }
    }
}
