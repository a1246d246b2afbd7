using System.Globalization;
using Grpc.Core;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Telemetry;
using KvStore.Protocol;

namespace KvStore.Client.Internal;

/// <summary>
/// Sends idempotent unary calls that any node can answer. The leader of the responsible group is tried first, and a
/// call is retried until it times out.
/// </summary>
internal sealed class RetryingCalls(KvClient client)
{
    private static readonly TimeSpan AttemptMax = TimeSpan.FromSeconds(3);

    private readonly Dispatcher _dispatcher = client.Dispatcher;
    private readonly TimeProvider _time = client.Options.TimeProvider;

    /// <param name="operation">The call's name for telemetry.</param>
    /// <param name="what">The description of the call, with which every error message starts.</param>
    /// <param name="group">The group whose leader is tried first, or 0 for any node.</param>
    /// <param name="limit">The total timeout for all attempts.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <param name="unknown">Is called when an attempt fails with an unknown outcome.</param>
    /// <param name="attemptMax">The timeout of one attempt, or null for 3 s.</param>
    public Task<T> CallAsync<T>(string operation, string what, ulong group, TimeSpan limit,
        Func<CallInvoker, CallOptions, Task<T>> send, CancellationToken cancellationToken, Action? unknown = null,
        TimeSpan? attemptMax = null) =>
        CallTelemetry.TellAsync(operation, "",
            telemetry => RepeatAsync(telemetry, what, group, limit, send, cancellationToken, unknown, attemptMax,
                acceptsOldCluster: VersionCheck.Exempts(operation)));

    /// <summary>Makes a call that changes no data, and asks the leader of a key's group first.</summary>
    public Task<T> CallForKeyAsync<T>(string operation, string keyspace, KvBytes key, TimeSpan limit,
        Func<CallInvoker, CallOptions, Task<T>> send, CancellationToken cancellationToken, TimeSpan? attemptMax = null)
    {
        var group = _dispatcher.Topology.Current.Find(keyspace, key.Span)?.Group.GroupId ?? 0;
        return CallTelemetry.TellAsync(operation, keyspace,
            telemetry => RepeatAsync(telemetry, operation, group, limit, send, cancellationToken, null, attemptMax,
                outcomeOfLostAnswer: KvOutcome.NotApplied, VersionCheck.Exempts(operation)));
    }

    /// <summary>
    /// Sends and retries a request as part of a larger call that owns the telemetry. Each attempt times out after 3 s,
    /// unless <paramref name="attemptMax"/> is given.
    /// </summary>
    public async Task<T> RepeatAsync<T>(CallTelemetry? telemetry, string what, ulong group, TimeSpan limit,
        Func<CallInvoker, CallOptions, Task<T>> send, CancellationToken cancellationToken, Action? unknown = null,
        TimeSpan? attemptMax = null, KvOutcome outcomeOfLostAnswer = KvOutcome.Unknown, bool acceptsOldCluster = false)
    {
        // The client of an HTTP request calls its own node, which checks the version itself.
        var checksVersion = !acceptsOldCluster && _dispatcher.Connections.Only is null;
        var started = _time.GetTimestamp();
        var outcome = KvOutcome.NotApplied;
        Failure? failure = null;
        for (var attempt = 0; ; attempt++)
        {
            await _dispatcher.Topology.ChooseSiteAsync((limit - _time.GetElapsedTime(started)) / 2, cancellationToken)
                .ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
            ObjectDisposedException.ThrowIf(client.IsDisposed, client);
            var address = AddressFor(group, attempt);
            var (left, most) = (limit - _time.GetElapsedTime(started), attemptMax ?? AttemptMax);
            var isSent = false;
            try
            {
                telemetry?.Attempt(address);
                var headers = telemetry?.Headers;
                if (client.FollowerFence is > 0 and var fence)
                    (headers ??= []).Add(CallHeaders.FollowerFence, fence.ToString(CultureInfo.InvariantCulture));
                var node = InvokerTo(address);
                var deadline = Ambient.UtcNow + (left < most ? left : most);
                var refusal = !checksVersion ? null : await _dispatcher.Topology.Version
                    .ExamineAsync(node, new CallOptions(null, deadline, cancellationToken)).ConfigureAwait(false);
                if (refusal is null)
                {
                    isSent = true;
                    return await send(node, new CallOptions(headers, deadline, cancellationToken))
                        .ConfigureAwait(false);
                }
                failure = refusal;
            }
            catch (Exception e) when (e is RpcException or InvalidOperationException or IOException
                or ObjectDisposedException or OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                failure = FailureReader.Read(e, _dispatcher.Connections.Only?.Address ?? address).After(failure);
                _dispatcher.Connections.To(address).Reachability.AttemptFailed(failure);
                telemetry?.Failed(failure);
            }
            if (failure.Range is { } moved) _dispatcher.Topology.Learn(moved);
            failure = _dispatcher.Topology.NoteRefusal(failure);
            if (failure.OutcomeUnknown && isSent)
            {
                Ambient.Sometimes("a unary call loses its answer");
                outcome = outcomeOfLostAnswer;
                unknown?.Invoke();
            }
            var pause = _dispatcher.Pause(attempt, failure);
            if (!(failure.IsTransient || _dispatcher.Topology.IsFromOutdatedMap(failure))
                || _dispatcher.Connections.NeedsAnotherNode(failure)
                || _time.GetElapsedTime(started) + pause >= limit)
                throw FailureTranslation.ToException(failure, $"{what}: {failure.Message}", outcome);
            var refresh = _dispatcher.Topology.RefreshAsync();
            if ((_dispatcher.Topology.Current.ClusterId.Length == 0 || failure.IsOtherCluster)
                && await refresh.WaitAsync(cancellationToken)
                    .ConfigureAwait(false) is { IsFinal: true } wrong)
                throw FailureTranslation.ToException(wrong, $"{what}: {wrong.Message}",
                    failure.IsOtherCluster || wrong.IsClusterReplaced ? outcome : KvOutcome.NotApplied);
            await Task.Delay(pause, _time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the address for an attempt. Even-numbered attempts go to the group's leader if it is known and
    /// reachable, and the others rotate through all nodes. A retry skips a leader that has just been unavailable,
    /// because the map names an isolated leader until its successor is known.
    /// </summary>
    public string AddressFor(ulong group, int attempt)
    {
        var topology = _dispatcher.Topology;
        var leader = group == 0 || attempt % 2 == 1
            ? 0 : topology.Current.Ranges.FirstOrDefault(range => range.Group.GroupId == group)?.Group.Leader ?? 0;
        if (leader == 0 || topology.AddressOf(leader) is not { } address) return topology.Candidates()[0];

        var reachability = _dispatcher.Connections.To(address).Reachability;
        return reachability.IsUnreachable || (attempt > 0 && reachability.IsAvoided)
            ? topology.Candidates()[0] : address;
    }

    public CallInvoker InvokerTo(string address) => _dispatcher.Connections.To(address).FailoverInvoker;
}
