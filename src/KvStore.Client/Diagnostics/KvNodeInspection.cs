namespace KvStore.Client.Diagnostics;

/// <summary>
/// The state of one node. The settings, the metrics and the log contain no secrets and no key names. The status and the
/// map can contain key names. A part is null if the node did not return it.
/// </summary>
/// <param name="Status">The node's status.</param>
public sealed record KvNodeInspection(KvNodeStatus Status)
{
    /// <summary>The cluster map as this node knows it.</summary>
    public KvClusterMap? Map { get; init; }

    /// <summary>How far the node's wall clock is ahead of the caller's.</summary>
    public TimeSpan? ClockAhead { get; init; }

    /// <summary>The settings that are in effect, by name.</summary>
    public IReadOnlyDictionary<string, string>? Settings { get; init; }

    /// <summary>
    /// The node's metrics in the Prometheus text format. If the node did not return its <see cref="Settings"/>, the
    /// text contains only the gauges.
    /// </summary>
    public string? Metrics { get; init; }

    /// <summary>The recent log, oldest line first, including lines from before the node's last start.</summary>
    public IReadOnlyList<(DateTimeOffset Time, string Text)>? Log { get; init; }

    /// <summary>One description for each part that the node did not return, with the reason.</summary>
    public IReadOnlyList<string> Omissions { get; init; } = [];
}
