namespace KvStore.Linearizability.Tests;

/// <summary>Generates list-append histories by running operations one at a time on a dictionary.</summary>
internal sealed class ListHistories(int seed, int keyCount)
{
    private readonly Random _random = new(seed);
    private readonly string[] _keys = [.. Enumerable.Range(0, keyCount).Select(i => $"k{i}")];
    private readonly Dictionary<string, Value> _store = [];
    private readonly Dictionary<string, Value> _outdated = [];
    private int _elements;

    /// <summary>The percentage of reads that return the previous value of their key.</summary>
    public int StalePercent { get; init; }

    /// <summary>Whether the history includes unconditional puts, which replace a list with a new one.</summary>
    public bool HasPuts { get; init; } = true;

    public List<Operation> Generate(int count)
    {
        var operations = new List<Operation>(count);
        for (var client = 0; client < count; client++)
        {
            var instant = 100 + (client * 10L);
            var (call, end) = (instant - _random.Next(40), instant + _random.Next(40));
            var fate = _random.Next(20);
            var operation = Run(client, call, end, applies: fate > 1);
            // An operation of unknown outcome may take effect after its client has given up.
            operations.Add(fate switch
            {
                0 => operation.Failed(end),
                <= 3 => operation.Abandoned(call),
                _ => operation,
            });
        }

        return operations;
    }

    private Operation Run(int client, long call, long end, bool applies)
    {
        var first = _random.Next(keyCount);
        var (key, other) = (_keys[first], _keys[(first + 1 + _random.Next(keyCount - 1)) % keyCount]);
        var (list, otherList) = (Read(key), Read(other));
        switch (_random.Next(7))
        {
            case 0 when HasPuts:
                return Operation.Put(client, key, Write(key, Value.Absent, applies), call).Returned(end);
            case <= 1:
                return Operation.Get(client, key, call).ReturnedValue(list, end);
            case 2:
                return Operation.CompareAndSwap(client, key, list, Write(key, list, applies), call).Swapped(end);
            case 3:
                return Transact([], [TransactionStep.Get(key), TransactionStep.Get(other)], list, otherList);
            case 4:
                return Transact([new(key, list), new(other, otherList)], [Append(key, list), Append(other, otherList)],
                    default, default);
            default:
                return Transact([new(key, list)], [Append(key, list), TransactionStep.Get(other)], default, otherList);
        }

        TransactionStep Append(string name, Value before) => TransactionStep.Put(name, Write(name, before, applies));

        Operation Transact(KeyComparison[] conditions, TransactionStep[] steps, Value a, Value b) =>
            Operation.Transact(client, new Transaction(conditions, steps, []), call)
                .ReturnedResult(new TransactionResult(TransactionBranch.Then, [new StepResult(a), new(b)]), end);
    }

    private Value Read(string key) => (_random.Next(100) < StalePercent ? _outdated : _store).GetValueOrDefault(key);

    private Value Write(string key, Value before, bool applies)
    {
        Value list = before.IsAbsent ? $"{++_elements}" : $"{before.Text},{++_elements}";
        if (applies) (_outdated[key], _store[key]) = (_store.GetValueOrDefault(key), list);
        return list;
    }
}
