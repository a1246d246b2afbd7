using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.Problems;
using KvStore.Protocol.Queues;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>
/// Reports for troubleshooting. Each call asks all nodes at once and needs no quorum. A node that does not respond
/// within the client's timeout is listed as missing. Thread-safe.
/// </summary>
public sealed class KvDiagnostics
{
    private readonly Dispatcher _dispatcher;
    private readonly KvClient _client;

    internal KvDiagnostics(Dispatcher dispatcher, KvClient client)
    {
        (_dispatcher, _client) = (dispatcher, client);
        Nodes = new ClientNodes(dispatcher.Connections, dispatcher.Topology);
    }

    internal NodeFanOut Nodes { get; }

    /// <summary>
    /// Returns the cluster's current problems, with the critical ones first, as <c>kvctl doctor</c> prints them. The
    /// list is empty if nothing is wrong. A node that does not respond is one of the problems.
    /// </summary>
    /// <param name="nodeTimeout">How long to wait for each node, or null for the client's timeout.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">The timeout is not positive, or exceeds a day.</exception>
    /// <exception cref="KvPermissionDeniedException">The caller may not see metrics.</exception>
    public async Task<IReadOnlyList<KvProblem>> FindProblemsAsync(TimeSpan? nodeTimeout = null,
        CancellationToken cancellationToken = default) =>
        (await DiagnoseAsync(new() { NodeTimeout = nodeTimeout }, cancellationToken).ConfigureAwait(false)).Problems;

    /// <summary>
    /// Returns the problems of <see cref="FindProblemsAsync"/>, together with what was and was not examined. It asks
    /// the cluster's nodes and all endpoints, verifies who has answered, and has each group serve a read of no key.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The timeout is not positive, or exceeds a day.</exception>
    /// <exception cref="KvPermissionDeniedException">The caller may not see metrics.</exception>
    public async Task<KvDiagnosis> DiagnoseAsync(KvDiagnosisOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new KvDiagnosisOptions();
        if (options.NodeTimeout is { Ticks: <= 0 } or { TotalDays: > 1 })
            throw new KvInvalidArgumentException("The timeout for a node must be positive, and at most a day.");

        using var nodes = new DiagnosedNodes(_dispatcher.Connections, _dispatcher.Topology);
        var report = await SurveyAsync("diagnosis",
            (_, timeout) => new ClusterSurvey(nodes, options.NodeTimeout ?? timeout).ReadAsync(cancellationToken),
            cancellationToken).ConfigureAwait(false);
        return new KvDiagnosis(report with
        {
            ExpectsBackup = options.ExpectsBackup, ExpectsAllEndpoints = options.ExpectsAllEndpoints,
        });
    }

    /// <summary>
    /// Lists the elections, moves, membership changes, repairs and stalls of the whole cluster as one timeline. Each
    /// node keeps up to 1,000 events of each kind, and they survive restarts. A change that several nodes observed is
    /// listed once. The elections of a group and the changes of the cluster map are always in their true order. Other
    /// events are ordered by timestamps that are corrected for clock skew, which makes them accurate to about one round
    /// trip.
    /// </summary>
    /// <param name="filter">The events to list, or null for all.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvInvalidArgumentException">The filter is invalid.</exception>
    /// <exception cref="KvPermissionDeniedException">The caller has no admin permission.</exception>
    public async Task<KvEventList> ListEventsAsync(KvEventFilter? filter = null,
        CancellationToken cancellationToken = default)
    {
        var query = (filter ?? new()).ToQuery();
        var timeline = await SurveyAsync("events",
            (nodes, timeout) => EventTimeline.ReadAsync(nodes, query, timeout, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        return new KvEventList([.. timeline.Events.Select(KvEvent.From)], timeline.Omitted,
            [.. timeline.Missing.Select(KvMissingNode.From)]);
    }

    /// <summary>
    /// Returns the status, cluster map, settings, metrics and recent log of each node. The settings and the log need
    /// the admin permission on the cluster.
    /// </summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvPermissionDeniedException">The caller has no admin permission.</exception>
    public async Task<KvInspection> InspectAsync(CancellationToken cancellationToken = default)
    {
        var found = await SurveyAsync("inspect", (nodes, timeout) =>
            nodes.AskAsync(node => new NodeInspector(node).InspectAsync(), timeout, cancellationToken),
            cancellationToken).ConfigureAwait(false);
        return new KvInspection([.. found.Answers.Select(answer => answer.Value)],
            [.. found.Missing.Select(KvMissingNode.From)]);
    }

    /// <summary>
    /// Returns the hottest keys, prefixes, users and clients, and the largest prefixes. It hides the keys that the
    /// caller may not read. A caller without an admin permission must select a prefix or keyspace that it may read,
    /// and receives no users and clients.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">An option is out of range.</exception>
    /// <exception cref="KvNotFoundException">The keyspace does not exist.</exception>
    /// <exception cref="KvPermissionDeniedException">The caller may not see metrics or read the prefix.</exception>
    public async Task<KvTopReport> TopAsync(KvTopOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new KvTopOptions();
        if (options is not { Limit: >= 1 and <= TopLists.LimitMax, Depth: >= 1, Window.TotalMilliseconds: >= 1 })
            throw new KvInvalidArgumentException(
                $"The limit must be from 1 to {TopLists.LimitMax}, and the depth and the window must be positive.");
        var request = new TopRequest
        {
            Order = (TopOrder)options.Order, Limit = (uint)options.Limit, Depth = (uint)options.Depth,
            WindowMs = (uint)Math.Min(options.Window.TotalMilliseconds, uint.MaxValue),
            Keyspace = options.Keyspace ?? (options.Prefix.Length > 0 ? _client.Options.DefaultKeyspace : ""),
            Prefix = ByteString.CopyFrom(options.Prefix.Span),
        };
        return new KvTopReport(await SurveyAsync("top",
            (nodes, timeout) =>
            ClusterLoadReport.ReadAsync(nodes, request, timeout, cancellationToken), cancellationToken)
            .ConfigureAwait(false));
    }

    /// <summary>
    /// Returns recent slow calls with their stages and causes, slow disks, and long-held locks. It requires an admin
    /// permission, and hides the keys that the caller may not read.
    /// </summary>
    /// <param name="since">The maximum age of the calls and syncs to report, or null for no limit.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvPermissionDeniedException">The caller may not see metrics.</exception>
    public async Task<KvSlowReport> SlowAsync(TimeSpan? since = null, CancellationToken cancellationToken = default) =>
        new(await SurveyAsync("slow calls",
            (nodes, timeout) =>
            ClusterSlowCallReport.ReadAsync(nodes, since ?? TimeSpan.MaxValue, timeout, cancellationToken),
            cancellationToken).ConfigureAwait(false));

    /// <summary>
    /// Returns how long the oldest job of each work queue in the default keyspace has been ready. The nodes observe the
    /// queues every few seconds, and a new leader starts again, so each age is a lower bound. Queues under a key prefix
    /// and those of a node that does not respond within 2 s are missing.
    /// </summary>
    /// <exception cref="KvPermissionDeniedException">The caller may not see metrics.</exception>
    public async Task<IReadOnlyDictionary<string, TimeSpan>> GetQueueAgesAsync(
        CancellationToken cancellationToken = default) =>
        (await SurveyAsync("queue ages",
            (nodes, _) => QueueAges.ReadAsync(nodes, _client.Options.DefaultKeyspace, cancellationToken),
            cancellationToken).ConfigureAwait(false))
        .ToDictionary(queue => queue.Key, queue => TimeSpan.FromSeconds(queue.Value));

    /// <summary>
    /// Queries all nodes with the client's timeout, and converts a gRPC error into a <see cref="KvException"/>.
    /// </summary>
    internal async Task<T> SurveyAsync<T>(string what, Func<NodeFanOut, TimeSpan, Task<T>> survey,
        CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_client.IsDisposed, _client);
        try
        {
            return await survey(Nodes, _client.Options.Timeout).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = FailureReader.Read(e, "all nodes");
            throw FailureTranslation.ToException(failure, $"{what}: {failure.Message}", KvOutcome.NotApplied);
        }
    }
}
