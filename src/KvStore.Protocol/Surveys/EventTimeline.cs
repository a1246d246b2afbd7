using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>The events of all nodes, merged into one timeline.</summary>
/// <param name="Events">Oldest first, with times that are corrected for clock skew.</param>
/// <param name="Omitted">The number of older events that the limit excludes.</param>
/// <param name="Missing">The nodes whose events are not included.</param>
internal sealed record EventTimeline(IReadOnlyList<ClusterEvent> Events, int Omitted,
    IReadOnlyList<MissingNode> Missing)
{
    /// <inheritdoc cref="NodeFanOut.AskAsync"/>
    public static async Task<EventTimeline> ReadAsync(NodeFanOut nodes, EventQuery query, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var answers = await nodes.AskAsync(async node =>
        {
            var response = await node.CallAsync((invoker, options) =>
                new Diagnostics.DiagnosticsClient(invoker).EventsAsync(query.Request, options)).ConfigureAwait(false);
            return (response, await node.ReadClockAsync().ConfigureAwait(false));
        }, timeout, cancellationToken).ConfigureAwait(false);
        return Merge(answers, query);
    }

    /// <summary>Merges the events of all nodes. It modifies the timestamps in the responses in place.</summary>
    public static EventTimeline Merge(NodeAnswers<(EventsResponse Response, ClockReading Clock)> answers,
        EventQuery query)
    {
        var corrections = ClockCorrections.Of(answers.Answers.Select(each => (each.Node, each.Value.Clock)));
        var all = new List<ClusterEvent>();
        foreach (var (node, (response, _)) in answers.Answers)
        {
            foreach (var each in response.Events) each.UnixTimeUs += (long)corrections[node].TotalMicroseconds;
            all.AddRange(response.Events);
        }
        var since = UnixMicroseconds.Of(query.Since ?? DateTimeOffset.MinValue);
        var until = UnixMicroseconds.Of(query.Until ?? DateTimeOffset.MaxValue);
        var selected = all.GroupBy(each => each.Sequence)
            .SelectMany(sequence => sequence.Key.Length == 0 ? sequence : Reconcile(sequence))
            .Where(each => each.UnixTimeUs >= since && each.UnixTimeUs <= until)
            .OrderBy(each => each.UnixTimeUs).ThenBy(each => each.Position).ToList();
        var omitted = Math.Max(0, selected.Count - query.Limit);
        return new EventTimeline(selected[omitted..], omitted, answers.Missing);
    }

    /// <summary>
    /// Keeps one report of each change. No node can observe a change before it happens, so the change gets the earliest
    /// time at which any node observed this change or a later change. The sequence is then in order, regardless of
    /// clock skew.
    /// </summary>
    private static IEnumerable<ClusterEvent> Reconcile(IEnumerable<ClusterEvent> sequence)
    {
        var time = long.MaxValue;
        foreach (var change in sequence.GroupBy(each => each.Position).OrderByDescending(change => change.Key))
        {
            time = Math.Min(time, change.Min(each => each.UnixTimeUs));
            // A node reports a change again when it replays its log, and may have discarded some events of an old
            // change. Remove the duplicates, and use the node that reports the most events.
            var report = change.GroupBy(each => each.ReportedBy)
                .Select(ofNode => ofNode.DistinctBy(each => each.Message).ToList())
                .OrderByDescending(events => events.Count).ThenBy(events => events[0].UnixTimeUs).First();
            foreach (var each in report)
            {
                each.UnixTimeUs = time;
                yield return each;
            }
        }
    }
}
