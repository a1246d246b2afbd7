namespace KvStore.Linearizability.Tests;

/// <summary>The parameters of a generated history.</summary>
internal sealed record HistoryShape
{
    public required int Operations { get; init; }

    public required int Clients { get; init; }

    public required int Keys { get; init; }

    /// <summary>The number of distinct values, or 0 to write each value only once.</summary>
    public int Values { get; init; }

    public required IReadOnlyList<OperationKind> Kinds { get; init; }

    /// <summary>The percentage of operations with an unknown outcome.</summary>
    public int UnknownPercent { get; init; }

    /// <summary>The percentage of operations that fail without effect.</summary>
    public int FailedPercent { get; init; }

    /// <summary>
    /// The maximum delay between an operation's call and its effect, and also between its effect and its return.
    /// </summary>
    public int DelayMax { get; init; } = 20;
}
