using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Appends unique elements to one or two lists per transaction, on condition that the lists have not changed since they
/// were read. Each value contains all earlier appends, so anomalies between transactions can be classified.
/// </summary>
internal sealed class AppendWorkload : IWorkload
{
    private const int Lists = 3;
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(15);
    private readonly RotatingKeys _units = new("append", 4, TimeSpan.FromSeconds(6));
    private int _elements;

    public string PickCut(Random random) => $"{_units.Pick(random)}.{random.Next(1, Lists)}";

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var unit = _units.Pick(actor.Random);
        if (await ReadAsync(actor, unit) is { } lists && actor.Role == RecordingClientRole.Writer)
            await AppendAsync(actor, unit, lists);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_units.Used, async unit => await ReadAsync(actor, unit) is not null);

    private static async Task<IReadOnlyList<string?>?> ReadAsync(RecordingClient actor, string unit) =>
        (await TransactionOperations.CallAsync(actor,
            new Transaction([], [.. Enumerable.Range(0, Lists).Select(i => TransactionStep.Get($"{unit}.{i}"))],
            [])))?.Found;

    private Task AppendAsync(RecordingClient actor, string unit, IReadOnlyList<string?> lists)
    {
        var first = actor.Random.Next(Lists);
        var second = (first + 1 + actor.Random.Next(Lists - 1)) % Lists;
        List<KeyComparison> expected = [new($"{unit}.{first}", lists[first])];
        List<TransactionStep> steps = [Append(unit, first, lists)];
        if (actor.Random.Next(2) == 0)
        {
            expected.Add(new KeyComparison($"{unit}.{second}", lists[second]));
            steps.Add(Append(unit, second, lists));
        }
        else steps.Add(TransactionStep.Get($"{unit}.{second}"));
        return TransactionOperations.CallAsync(actor,
            new Transaction(expected, steps, [TransactionStep.Get($"{unit}.{first}")]));
    }

    private TransactionStep Append(string unit, int list, IReadOnlyList<string?> lists)
    {
        var element = Interlocked.Increment(ref _elements);
        return TransactionStep.Put($"{unit}.{list}", lists[list] is { } before ? $"{before},{element}" : $"{element}");
    }
}
