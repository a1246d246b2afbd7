using System.Text.Json.Serialization;

namespace KvStore.Server.Diagnostics;

/// <summary>An event or a log line (docs/internals/formats/node-directory.md).</summary>
internal sealed record JournalRecord(JournalKind Kind, string Message)
{
    /// <summary>The wall-clock time, which the journal sets.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>
    /// For an event with a <see cref="Sequence"/>, the node that it concerns. All other records concern the local node.
    /// </summary>
    public ulong? Node { get; init; }

    public ulong? Group { get; init; }

    public ulong? TargetGroup { get; init; }

    /// <inheritdoc cref="Protocol.V1.ClusterEvent.Sequence"/>
    public string? Sequence { get; init; }

    public ulong Position { get; init; }

    /// <summary>True for the node's start, false for its stop on request, and otherwise null.</summary>
    public bool? Running { get; init; }

    /// <summary>
    /// The wall-clock time at which the monotonic clock was zero, as of this record. It changes when the wall clock is
    /// set. It is null for the records of an earlier process.
    /// </summary>
    [JsonIgnore]
    public DateTimeOffset? ClockOrigin { get; init; }

    [JsonIgnore]
    public bool IsEvent => Kind < JournalKind.Info;
}
