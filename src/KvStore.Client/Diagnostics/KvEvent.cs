using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>An event in the life of the cluster.</summary>
/// <param name="Time">The time of the event by the median of the nodes' clocks. A stall is dated at its start.</param>
/// <param name="Kind">The kind of event.</param>
/// <param name="Message">A description without key names. Its wording may change between releases.</param>
/// <param name="ReportedBy">The node that recorded the event.</param>
public sealed record KvEvent(DateTimeOffset Time, KvEventKind Kind, string Message, ulong ReportedBy)
{
    /// <summary>The node that the event is about, such as the new leader, or null.</summary>
    public ulong? Node { get; init; }

    /// <summary>The group that the event is about, or null.</summary>
    public ulong? Group { get; init; }

    /// <summary>The group that receives the range in a move or a split, or null.</summary>
    public ulong? TargetGroup { get; init; }

    internal static KvEvent From(ClusterEvent found) =>
        new(UnixMicroseconds.ToTime(found.UnixTimeUs), (KvEventKind)found.Kind, found.Message, found.ReportedBy)
        {
            Node = found.HasNodeId ? found.NodeId : null, Group = found.HasGroupId ? found.GroupId : null,
            TargetGroup = found.HasTargetGroupId ? found.TargetGroupId : null,
        };
}
