using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports;

/// <summary>The content of a report. <see cref="ReportPage"/> omits the sections that have no data.</summary>
internal sealed record RunReport
{
    /// <summary>The verdict of the run, which is unknown if a valid history does not prove enough.</summary>
    public required Verdict Verdict { get; init; }

    public required HistoryCheckResult Judgement { get; init; }

    /// <summary>The file that was checked. The page reads the lines that a finding cites from it.</summary>
    public required string HistoryFile { get; init; }

    /// <summary>Why the verdict is unknown and what to do, or another problem. Each line is a paragraph.</summary>
    public string? Explanation { get; init; }

    /// <summary>The settings of the run, such as the store, the workloads and the seed.</summary>
    public IReadOnlyList<(string Name, string Value)> Tested { get; init; } = [];

    /// <summary>The kinds of fault that were not injected, and the workloads that did not run.</summary>
    public IReadOnlyList<(string Name, string Reason)> LeftOut { get; init; } = [];

    /// <summary>The shell command that repeats the run.</summary>
    public string? Command { get; init; }

    public IReadOnlyList<Entry> Entries { get; init; } = [];

    public IReadOnlyList<Fault> Faults { get; init; } = [];

    public IReadOnlyList<CallGap> Gaps { get; init; } = [];
}
