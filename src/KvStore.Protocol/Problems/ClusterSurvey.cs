using Grpc.Core;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Protocol.Problems;

/// <summary>Collects the reports from which problems are diagnosed. It needs no quorum.</summary>
/// <param name="nodes">Reaches the nodes.</param>
/// <param name="timeout">The time for all calls to one node.</param>
internal sealed class ClusterSurvey(NodeFanOut nodes, TimeSpan timeout)
{
    private const int FurtherRoundsMax = 2;
    private static readonly TimeSpan Lateness = TimeSpan.FromSeconds(1);

    /// <summary>The time for the reads in a node's groups, which is longer than an election.</summary>
    private static readonly TimeSpan ReadTimeMax = TimeSpan.FromSeconds(2);

    /// <summary>The map, if the caller has it. Otherwise the newest map of any node is used.</summary>
    public ClusterMap? Map { get; init; }

    /// <summary>
    /// Whether the result is for a page that is refreshed often and may be public. The report then names no keys, and
    /// does without the examination.
    /// </summary>
    public bool IsForOverview { get; init; }

    /// <exception cref="RpcException">No node answered, and one refused the caller.</exception>
    public async Task<ClusterReport> ReadAsync(CancellationToken cancellationToken)
    {
        var asked = await nodes.AskAsync(AskAsync, timeout, cancellationToken).ConfigureAwait(false);
        var roll = new RollCall(Map, Map?.ClusterId ?? nodes.ClusterId);
        roll.Add(ReportsOf(asked));

        // A node without a map names the initial members, and their map may name further nodes.
        for (var round = 0; round < FurtherRoundsMax && roll.Unasked() is [_, ..] unasked; round++)
        {
            (asked, _) = await nodes.AskListedAsync(unasked, AskAsync, timeout, cancellationToken)
                .ConfigureAwait(false);
            roll.Add(ReportsOf(asked));
        }
        return roll.ToReport(Ambient.Time.GetUtcNow());
    }

    private static IEnumerable<NodeReport> ReportsOf(NodeAnswers<(NodeReport Report, long AnsweredAt)> asked)
    {
        var first = asked.Answers.Min(answer => (long?)answer.Value.AnsweredAt) ?? 0;
        var answered = asked.Answers.Select(answer => answer.Value.Report with
        {
            IsLate = Ambient.Time.GetElapsedTime(first, answer.Value.AnsweredAt) > Lateness,
        });
        return answered.Concat(asked.Missing.Select(missing =>
            new NodeReport(new() { NodeId = missing.Node, ClientAddress = missing.Address }, Status: null)
            {
                Failure = missing,
            }));
    }

    private async Task<(NodeReport Report, long AnsweredAt)> AskAsync(QueriedNode node)
    {
        var metrics = TryAsync(node, static (invoker, options) =>
            new Monitoring.MonitoringClient(invoker).MetricsAsync(new() { Vitals = true }, options));
        var map = Map is not null ? null : TryAsync(node, static (invoker, options) =>
            new Cluster.ClusterClient(invoker).GetMapAsync(new(), options));
        var examination = IsForOverview ? null : ExamineAsync(node);
        var status = await node.CallAsync(static (invoker, options) =>
            new Cluster.ClusterClient(invoker).StatusAsync(new(), options)).ConfigureAwait(false);
        var (measured, failure) = await metrics.ConfigureAwait(false);
        var answeredAt = Ambient.Time.GetTimestamp();
        var report = new NodeReport(new() { NodeId = node.Id, ClientAddress = node.Address }, status)
        {
            Failure = failure,
            Gauges = [.. measured?.Gauges ?? []], Vitals = measured?.Vitals, Settings = measured?.Vitals?.Settings,
            Load = measured?.Vitals?.Load,
        };
        if (IsForOverview && report.Load is { } load)
            foreach (var row in load.Keys.Concat(load.ContendedKeys))
                row.Key = new ReportedKey { Keyspace = row.Key.Keyspace, Hidden = true };
        if (map is not null) report = report with { Map = (await map.ConfigureAwait(false)).Response };
        if (examination is null) return (report, answeredAt);

        var (examined, unexamined) = await examination.ConfigureAwait(false);
        report = report with { Examination = examined?.Examination, Failure = report.Failure ?? unexamined };
        return (report, answeredAt);
    }

    /// <summary>This call is separate, so that its reads do not delay the measurements that are compared.</summary>
    private Task<(MetricsResponse? Response, MissingNode? Failure)> ExamineAsync(QueriedNode node)
    {
        var milliseconds = Math.Clamp(timeout.TotalMilliseconds / 2, 1, ReadTimeMax.TotalMilliseconds);
        var request = new MetricsRequest { ExamineMs = (uint)milliseconds };
        return TryAsync(node, (invoker, options) =>
            new Monitoring.MonitoringClient(invoker).MetricsAsync(request, options));
    }

    private static async Task<(T? Response, MissingNode? Failure)> TryAsync<T>(QueriedNode node,
        Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send) where T : class
    {
        try
        {
            return (await node.CallAsync(send).ConfigureAwait(false), null);
        }
        catch (RpcException e)
        {
            return (null, node.Explain(e));
        }
    }
}
