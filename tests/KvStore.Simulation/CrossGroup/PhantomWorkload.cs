using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Detects phantoms. A table spans a range boundary and, once filled, must always have two or three rows. Each client
/// scans the table, and inserts or deletes a row on condition that the intervals on both sides of the boundary are
/// unchanged. If the server overlooks a concurrent insert or deletion, the table gets too many or too few rows.
/// </summary>
internal sealed class PhantomWorkload(SimulationRun run, string name) : TeamWorkload<PhantomWorkload.Table>(run, name)
{
    private const int RowsMin = 2, RowsMax = 3;

    /// <summary>
    /// Pairs of key intervals, with one pair for each initial range boundary. The two intervals of a pair meet at that
    /// boundary. No other workload has keys in them.
    /// </summary>
    private static readonly KeyInterval[][] Adjacent =
    [
        [new("f~", "g"), new("g", "g!")], [new("m~", "n"), new("n", "n!")], [new("s~", "t"), new("t", "t!")],
    ];

    private long _rows;

    internal sealed record Table(IReadOnlyList<KeyInterval> Spans)
    {
        /// <summary>The time at which a client first saw that the table had its minimum number of rows.</summary>
        public long FilledAt { get; set; } = long.MaxValue;
    }

    protected override Table NewTeam(string label) => new(Teams.Count < Adjacent.Length
        ? Adjacent[Teams.Count] : [.. Steps.RangeLetters.Select(letter => KeyInterval.Under($"{letter}-{label}/"))]);

    protected override async Task StepAsync(CrossGroupCaller caller, Table table, int member)
    {
        var (called, random) = (caller.Client.Time, caller.Random);
        switch (random.Next(10))
        {
            case 0: await ReadLastAsync(caller, table); return;
            case 1: Count(table, called, (await caller.ReadSnapshotAsync(table.Spans))?.Count, "a snapshot"); return;
        }
        var (transaction, rows) = (new Transaction(), new List<string>());
        foreach (var span in table.Spans)
        {
            if (await caller.ScanAsync(span) is not var (found, revision)) return;
            rows.AddRange(found.Keys);
            transaction.Compares.Insert(random.Next(transaction.Compares.Count + 1), Steps.Unchanged(span, revision));
        }
        transaction.Success.Add(rows.Count > RowsMin
            ? Steps.Delete(random.Pick(rows)) : Steps.Put($"{random.Pick(table.Spans).Start} {_rows++}", "row"));
        if (await caller.TransactAsync(transaction) is { Succeeded: true })
            Count(table, called, rows.Count, "the scans of a committed transaction");
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, Table table)
    {
        var called = caller.Client.Time;
        // Read two adjacent intervals as a single interval, so that the coordinator has to split it between ranges.
        var spans = table.Spans is [var low, var high] ? [new KeyInterval(low.Start, high.End)] : table.Spans;
        Count(table, called, (await caller.ReadAtomicallyAsync(spans))?.Count, "a transaction");
    }

    private void Count(Table table, long called, int? rows, string source)
    {
        if (rows > RowsMax || rows < RowsMin && table.FilledAt < called)
            Report($"in {source}, the table at {table.Spans[0]} has {rows} rows instead of {RowsMin} to {RowsMax}");
        if (rows >= RowsMin) table.FilledAt = Math.Min(table.FilledAt, Run.Cluster.Clock.Now.Nanoseconds);
    }
}
