using KvStore.Jepsen.Workloads.Serializability;

namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>Counts how often each kind of read has committed and conflicted on each commit path.</summary>
internal sealed class CommitCoverage
{
    private readonly Dictionary<(CommitPath Path, string Read, bool HasCommitted), int> _counts = [];

    private enum BodyRead
    {
        PresentKey,
        MissingKey,
        Scan,
        LimitedScan,
        ReverseScan,
        Count,
        IndexQuery,
        IndexCount,
    }

    public bool IsComplete => _counts.Count == Enum.GetValues<CommitPath>().Length * Reads.Length * 2;

    private static string[] Reads =>
        [.. Enum.GetNames<BodyRead>(), .. Enum.GetValues<ConditionTarget>().Select(NameOf)];

    public void Add(CommitPath path, GeneratedCall call, bool hasCommitted)
    {
        List<string> reads = call.Steps is [Step.Branch branch]
            ? [.. branch.When.Select(condition => NameOf(condition.Target)).Distinct()]
            : [.. call.Steps.Zip(call.Results, KindOf).OfType<BodyRead>().Select(read => $"{read}").Distinct()];

        // Of several kinds of reads, any may have caused a conflict.
        if (!hasCommitted && reads.Count > 1) return;
        foreach (var read in reads) _counts[(path, read, hasCommitted)] = CountOf(path, read, hasCommitted) + 1;
    }

    public void Print(TextWriter output)
    {
        var paths = Enum.GetValues<CommitPath>();
        PrintRow("commits/conflicts", paths.Select(path => $"{path}"));
        foreach (var read in Reads)
            PrintRow(read, paths.Select(path => $"{CountOf(path, read, true)}/{CountOf(path, read, false)}"));

        void PrintRow(string title, IEnumerable<string> cells) =>
            output.WriteLine(title.PadRight(24) + string.Concat(cells.Select(cell => cell.PadLeft(15))));
    }

    private static string NameOf(ConditionTarget target) => $"Compare{target}";

    private static BodyRead? KindOf(Step step, string result) => step switch
    {
        Step.Get => result == "[]" ? BodyRead.MissingKey : BodyRead.PresentKey,
        Step.Increment { IsBlind: false } => BodyRead.PresentKey,
        Step.Enqueue { IsId: true } => BodyRead.MissingKey,
        Step.Scan { IsReverse: true } => BodyRead.ReverseScan,
        Step.Scan scan => scan.Limit > 0 ? BodyRead.LimitedScan : BodyRead.Scan,
        Step.Count => BodyRead.Count,
        Step.Query query => query.IsCount ? BodyRead.IndexCount : BodyRead.IndexQuery,
        _ => null,
    };

    private int CountOf(CommitPath path, string read, bool hasCommitted) =>
        _counts.GetValueOrDefault((path, read, hasCommitted));
}

internal enum CommitPath
{
    /// <summary>One log entry, without a coordinator.</summary>
    OneRange,

    /// <summary>One log entry for several ranges of a group.</summary>
    OneGroup,

    Parallel,
    Ordered,

    /// <summary>Previews, without a log entry.</summary>
    Read,
}
