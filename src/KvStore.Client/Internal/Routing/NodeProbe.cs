using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Measures the round-trip time to one node, and asks the node which of its replicas are up to date. Thread-safe.
/// </summary>
internal sealed class NodeProbe(NodeConnection connection, Dispatcher dispatcher)
{
    /// <summary>
    /// The number of round-trip samples to keep. Several are required, because the first includes the time to connect
    /// and the TLS handshake.
    /// </summary>
    private const int SamplesMin = 3, SamplesMax = 8;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);
    private static readonly Report NoAnswer = new(Answer: null, TimeSpan.Zero);

    private readonly Lock _gate = new();
    /// <summary>The recent round-trip times. Only the running probe accesses them.</summary>
    private readonly Queue<TimeSpan> _samples = new();
    private Task? _newest;
    private long _beganAt;
    private volatile Report? _report;

    private sealed record Report(ProbeResponse? Answer, TimeSpan RoundTrip);

    /// <summary>
    /// Returns the health of a replica and the round-trip time, or zero if it is unknown. The time is the minimum of
    /// the recent samples, so that load does not inflate it.
    /// </summary>
    public (ReplicaHealth Health, TimeSpan RoundTrip) Describe(ulong node, ulong group, KvReplicaKind kind) =>
        _report switch
        {
            null when kind == KvReplicaKind.Voter =>
                (connection.Reachability.HasAnswered ? ReplicaHealth.Connected : ReplicaHealth.Unknown, default),
            // Use the answer only if it came from the expected node, because the address may be a load balancer that
            // leads to another node.
            { Answer: { } answer } report when answer.NodeId == node =>
                (answer.CurrentGroups.Contains(group) ? ReplicaHealth.Current : ReplicaHealth.Lagging,
                    report.RoundTrip),
            _ => (ReplicaHealth.Unresponsive, default),
        };

    /// <summary>Starts a probe unless one is running or recent enough. The task never fails.</summary>
    public Task RefreshAsync(TimeSpan ageMax)
    {
        lock (_gate)
        {
            if (_newest is not null && (!_newest.IsCompleted || dispatcher.Elapsed(_beganAt) < ageMax)) return _newest;
            _beganAt = dispatcher.Now;
            return _newest = Task.Run(RunAsync);
        }
    }

    /// <summary>
    /// Marks the node as unresponsive. It may be restarting, so its replicas are avoided until it answers a probe.
    /// </summary>
    public void ConnectionLost() => Publish(NoAnswer);

    private async Task RunAsync()
    {
        // Do not probe an address that is known to be unreachable. The probe's connection attempt would delay other
        // calls, whose own connection attempts have a shorter timeout.
        if (connection.Reachability.IsUnreachable)
        {
            dispatcher.Topology.Probe(connection);
            Publish(NoAnswer);
            return;
        }
        try
        {
            var answer = await SampleAsync().ConfigureAwait(false);
            while (_samples.Count < SamplesMin) answer = await SampleAsync().ConfigureAwait(false);
            Publish(new Report(answer, _samples.Min()));
            // Refresh the cluster map if the node has a newer one. The client otherwise refreshes only after a failed
            // call, so it would not notice that a group has gained a replica.
            if (answer.MapRevision > dispatcher.Topology.Current.Revision) _ = dispatcher.Topology.RefreshAsync();
        }
        catch (Exception e) when (e is RpcException or ObjectDisposedException or InvalidOperationException
            or IOException or OperationCanceledException)
        {
            _samples.Clear();
            Publish(NoAnswer);
        }
    }

    private async Task<ProbeResponse> SampleAsync()
    {
        var sentAt = dispatcher.Now;
        var answer = await connection.Cluster.ProbeAsync(new ProbeRequest(), deadline: Ambient.UtcNow + Timeout)
            .ResponseAsync.ConfigureAwait(false);
        if (_samples.Count == SamplesMax) _samples.Dequeue();
        _samples.Enqueue(dispatcher.Elapsed(sentAt));
        return answer;
    }

    private void Publish(Report report)
    {
        _report = report;
        dispatcher.Nearest.Invalidate();
    }
}
