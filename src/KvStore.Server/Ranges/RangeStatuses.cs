using KvStore.Node;
using KvStore.Node.Balancing;
using KvStore.Node.Reports;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using ClusterMap = KvStore.StateMachine.Placement.ClusterMap;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Ranges;

/// <summary>Lists the ranges of this node's map with the statistics that their leaders report.</summary>
internal sealed class RangeStatuses(KvNode node, RangeResolver ranges, ITimeSource time)
{
    /// <summary>
    /// How long the listing waits for a group's statistics. A group without a leader causes the full delay.
    /// </summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    public async Task<ListRangesResponse> ListAsync(ListRangesRequest request, RequestContext context)
    {
        var map = ranges.Map;
        var first = request.Keyspace.Length == 0 ? null : ranges.Resolve(request.Keyspace, default, null);
        var wait = CallTimeLimit.Left(context) / 2 is var half && half < WaitMax ? half : WaitMax;
        var reports = await node.RangeReports.ReadAsync(time.Now + wait).ConfigureAwait(false);
        var advice = RangeAdvisor.Advise(map, reports, node.Balancer.Policy);
        var listed = map.Ranges.Where(range => first is null || range.Keyspace == first.Keyspace)
            .Select(range => StatusOf(range, map, reports.GetValueOrDefault(range.Id), advice[range.Id]));
        return new ListRangesResponse { Ranges = { listed } };
    }

    private RangeStatus StatusOf(RangeDescriptor range, ClusterMap map, RangeReport? report,
        IEnumerable<Node.Measures.RangeAdvice> advice)
    {
        var status = new RangeStatus
        {
            Range = Errors.ToProto(range, map), LeaderNode = (report?.Leader ?? node.LeaderOf(range.Group)).Value,
            Advice = { advice.Select(each => AdviceMessages.ToProto(each, map.Find(range.Keyspace)!)) },
        };
        if (report is not null) (status.Keys, status.Bytes) = ((ulong)report.Keys, (ulong)report.Bytes);
        if (report?.OperationsPerSecond is { } rate) status.OperationsPerSecond = rate;
        if (map.HandOffOf(range.Group) is { } running
            && running.Sources.Concat(HandOffMessages.ResultsOf(running)).Any(other => other.Id == range.Id))
            status.HandOff = HandOffMessages.ToProto(running, report?.Copy);
        return status;
    }
}
