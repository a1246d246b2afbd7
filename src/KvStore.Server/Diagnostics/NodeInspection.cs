using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Metrics;
using KvStore.Shared.Text;

namespace KvStore.Server.Diagnostics;

/// <summary>Builds a node's reports on its own history and current state, without secrets and key names.</summary>
internal sealed class NodeInspection(NodeId self, EventJournal journal, RedactedSettings settings, MetricReader metrics)
{
    public EventsResponse ListEvents(EventsRequest request) =>
        new() { Events = { journal.ReadEvents().Select(ToEvent).Where(each => Matches(each, request)) } };

    public InspectResponse Inspect() => new()
    {
        Settings = { settings.Read().ToDictionary() },
        Metrics = PrometheusText.Of(metrics.Read().Select(WithoutKeys)),
        Log = { journal.ReadLog().Select(ToLine) },
    };

    public static MetricFamily WithoutKeys(MetricFamily family) => family with
    {
        Series = [.. family.Series.Select(series => series with { Labels = [.. series.Labels.Select(WithoutKey)] })],
    };

    private static KeyValuePair<string, object?> WithoutKey(KeyValuePair<string, object?> label) =>
        label.Value is KeyLabel || Redaction.NamesKeys(label.Key) ? new(label.Key, Redaction.Mask) : label;

    private static LogLine ToLine(JournalRecord line) =>
        new() { UnixTimeUs = UnixMicroseconds.Of(line.Time), Text = line.Message };

    private static bool Matches(ClusterEvent found, EventsRequest request) =>
        (request.Kinds.Count == 0 || request.Kinds.Contains(found.Kind))
        && (!request.HasNodeId || (found.HasNodeId && found.NodeId == request.NodeId))
        && (!request.HasGroupId || (found.HasGroupId && found.GroupId == request.GroupId)
            || (found.HasTargetGroupId && found.TargetGroupId == request.GroupId));

    private ClusterEvent ToEvent(JournalRecord record)
    {
        var converted = new ClusterEvent
        {
            UnixTimeUs = UnixMicroseconds.Of(record.Time), Kind = (ClusterEventKind)record.Kind,
            Message = record.Message, ReportedBy = self.Value, Sequence = record.Sequence ?? "",
            Position = record.Position,
        };
        if ((record.Sequence is null ? self.Value : record.Node) is { } node) converted.NodeId = node;
        if (record.Group is { } group) converted.GroupId = group;
        if (record.TargetGroup is { } target) converted.TargetGroupId = target;
        return converted;
    }
}
