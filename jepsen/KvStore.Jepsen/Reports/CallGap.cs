using KvStore.Jepsen.Nemeses;

namespace KvStore.Jepsen.Reports;

/// <summary>The counts and latencies of one kind of call, and the longest time for which it did not succeed.</summary>
internal sealed record CallGap(string Workload, string Op)
{
    public int Completed { get; init; }

    public int Failed { get; init; }

    public int Unknown { get; init; }

    /// <summary>The median latency of the completed calls, or zero if there are none.</summary>
    public TimeSpan Median { get; init; }

    /// <summary>The 99th percentile of the latency of the completed calls, or zero if there are none.</summary>
    public TimeSpan P99 { get; init; }

    public TimeSpan Length { get; init; }

    /// <summary>The start of the gap, in nanoseconds since the run began.</summary>
    public long Begin { get; init; }

    /// <summary>Whether no call of this kind succeeded afterwards, so that the length is only a lower bound.</summary>
    public bool IsOpen { get; init; }

    /// <summary>Whether the call blocks by design, so that its gap says nothing about the cluster.</summary>
    public bool WaitsForOthers { get; init; }

    /// <summary>The faults that were active during the gap.</summary>
    public IReadOnlyList<Fault> Faults { get; init; } = [];

    public override string ToString() =>
        $"{Workload} {Op}: {DescribeLength()} at {TimeText.Seconds(Begin)}"
        + (Faults.Count > 0 ? $", during {DescribeFaults()}" : "");

    public string DescribeLength() => $"{(IsOpen ? "at least " : "")}{TimeText.Duration(Length)}";

    /// <summary>Names the first few of the faults.</summary>
    public string DescribeFaults() => FaultText.List(Faults);
}
