using Grpc.Core;
using KvStore.Metamorphic.Stack;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Methods;
using KvStore.Server.Requests;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// One gRPC call on the simulated network. Its messages arrive in order, after seeded delays. They wait for a frozen
/// node and for a cut link, and the connection breaks when either process ends or a message is lost. A call in a
/// tunnel depends on both of its links, and on the relay between them.
/// </summary>
internal sealed class NetworkCall : IncomingRequest
{
    private static readonly TimeSpan Retransmission = TimeSpan.FromMilliseconds(200),
        SilenceMax = TimeSpan.FromSeconds(4), RegionDistance = TimeSpan.FromMilliseconds(4);
    private static readonly int RequestBytesMax = RequestLimits.MessageBytesMax(new KvStoreServerOptions());

    private readonly NetworkChannel _channel;
    private readonly StackWorld _world;
    private readonly string _method;
    private readonly Metadata _headers, _trailers = [];
    private readonly Site? _site;
    private readonly VirtualNode? _node;
    private readonly Queue<Action> _toServer = [], _toClient = [];
    private readonly CancellationTokenSource _aborted;
    private readonly CancellationTokenRegistration _cancellation;
    private readonly ITimer? _deadline;
    private SimulatedProcess? _server;
    private Func<Task>? _onCompleted;
    private bool _isAnswered, _hasEnded, _isBroken;

    /// <param name="request">Null if the client sends a stream.</param>
    public NetworkCall(NetworkChannel channel, string method, CallOptions options, byte[]? request)
    {
        (_channel, _world, _method, _headers) = (channel, channel.World, method, options.Headers!);
        _aborted = new CancellationTokenSource(Timeout.InfiniteTimeSpan, _world.Application);
        (_site, _node) = Site.Resolve(_world, channel.Target, channel.IsBehindProxy);
        Requests = new(message => Send(_toServer, message, () => _server?.Run(() => Requests!.Deliver(message))),
            () => Requests!.End(new OperationCanceledException()));
        Responses = new(message => Reply(message, () => Responses!.Deliver(message)), Cancel);
        if (channel.Relay is not null) SimulatedAmbient.Sometimes("a node forwards a call through a relay");
        channel.OpenCalls.Add(this);
        channel.Client.Connect(Break);
        var left = options.Deadline == DateTime.MaxValue ? null : options.Deadline - channel.Client.GetUtcNow();
        if (!(left <= TimeSpan.Zero) && !options.CancellationToken.IsCancellationRequested)
            Send(_toServer, request, () => Arrive(request, left));
        if (left is { } limit)
            _deadline = channel.Client.CreateTimer(_ => GiveUp(StatusCode.DeadlineExceeded), null,
                limit > TimeSpan.Zero ? limit : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        _cancellation = options.CancellationToken.Register(Cancel);
    }

    public MessageStream Requests { get; }

    public MessageStream Responses { get; }

    public override CancellationToken Aborted => _aborted.Token;

    public override string ConnectionId => _channel.Id;

    public override string? Header(string name) => _headers.GetValue(name);

    public override string? CallHeader(string name) => Header(name);

    public override void AddTrailer(string name, string value) => _trailers.Add(name, value);

    public override void OnCompleted(Func<object, Task> callback, object state) =>
        _onCompleted += () => callback(state);

    public override void Abort() => Break();

    public void Cancel() => GiveUp(StatusCode.Cancelled);

    private void GiveUp(StatusCode code)
    {
        if (_hasEnded) return;
        End(new RpcException(new Status(code, "")));
        Send(_toServer, null, AbortHandler);
    }

    private void Arrive(byte[]? request, TimeSpan? left)
    {
        if (_node is null || _site!.ServerOf(_node) is not var (process, server))
        {
            Send(_toClient, null, () => _channel.Client.Run(() => Fail(HttpRequestError.ConnectionError)));
            return;
        }
        (_server = process).Connect(Break);
        process.Run(async () =>
        {
            if (left is { } limit) _aborted.CancelAfter(limit);
            var method = MethodTable.Find(_method)!;
            var deadline = (process.GetUtcNow() + left)?.UtcDateTime ?? DateTime.MaxValue;
            var (response, failure) = (default(byte[]), default(RpcException));
            try
            {
                if (request?.Length > RequestBytesMax)
                    throw new RpcException(new Status(StatusCode.ResourceExhausted, "the message is too large"));
                response = await _site.RareAnswers.ServeAsync(_node, method, request, () => server.ServeAsync(
                    new(new RequestContext(this, method, deadline, Aborted), request,
                        request is null ? Requests : null, method.IsStream ? Responses : null)));
            }
            catch (Exception e)
            {
                failure = ToRpc(e, deadline);
            }
            process.Disconnect(Break);
            Reply(response, () =>
            {
                if (response is not null) Responses.Deliver(response);
                End(failure);
            });
            AbortHandler();
            await Task.WhenAll(_onCompleted?.GetInvocationList().Cast<Func<Task>>().Select(each => each()) ?? []);
        });
    }

    private RpcException ToRpc(Exception e, DateTime deadline)
    {
        if (e is NodeException own) e = Errors.ToRpc(own.Error);
        if (e is RpcException call)
            return new(new(call.StatusCode, call.Status.Detail), [.. call.Trailers, .. _trailers]);
        if (e is OperationCanceledException)
            return new(new(deadline <= _server!.GetUtcNow() ? StatusCode.DeadlineExceeded : StatusCode.Cancelled, ""));
        if (!_server!.HasEnded && _node!.Node.Failure is null)
            _world.Findings.Report("exception", $"{_method} has failed on {_server.Name}: {e}");
        return new(new(StatusCode.Unknown, "the handler has thrown an exception"));
    }

    private void Reply(byte[]? message, Action deliver)
    {
        if (_server!.HasEnded) Break();
        Send(_toClient, message, () => _channel.Client.Run(() =>
        {
            if (_hasEnded) return;
            if (!_isAnswered)
            {
                using var headers = new HttpResponseMessage();
                foreach (var trailer in _trailers) headers.Headers.Add(trailer.Key, trailer.Value);
                _channel.Observer?.Answered(headers);
            }
            _isAnswered = true;
            deliver();
        }));
    }

    private void Send(Queue<Action> direction, byte[]? message, Action arrive)
    {
        if (_isBroken) return;
        if (_channel.Client.HasEnded || _site?.RareAnswers.LosesMessage() == true)
        {
            Break();
            return;
        }
        // Compressed or encrypted bytes may differ between machines, so only the sizes are part of the trace.
        _world.Primary.Cluster.Trace.Event((ulong)_method.Length, (ulong)(message?.Length ?? 0));
        direction.Enqueue(arrive);
        if (direction.Count == 1) _world.Clock.After(Latency(), () => Transmit(direction, _world.Now));
    }

    private void Transmit(Queue<Action> direction, TimeSpan since)
    {
        if (_channel.Client.Node?.Node is not { } peer || _node is null || IsPathOpen(peer, _node))
            while (direction.TryDequeue(out var arrive)) arrive();
        else if (_world.Now - since < SilenceMax) _world.Clock.After(Retransmission, () => Transmit(direction, since));
        else
        {
            direction.Clear();
            Break();
        }
    }

    private bool IsPathOpen(VirtualNode from, VirtualNode to) => _channel.Relay is { } relay
        ? relay.MayRun && _site!.AreConnected(from, relay) && _site.AreConnected(relay, to)
        : _site!.AreConnected(from, to);

    private TimeSpan Latency() =>
        TimeSpan.FromMicroseconds(30 + _world.Random.Next(600)) + (_site?.RareAnswers.Delay() ?? TimeSpan.Zero)
        + (RegionDistance * Math.Abs((_channel.Region - ((int?)_node?.Id.Value % 3)) ?? 0));

    /// <summary>Resets the connection. Messages that are already on their way still arrive.</summary>
    private void Break()
    {
        if (_isBroken) return;
        _isBroken = true;
        _world.Clock.After(Latency(), () => _channel.Client.Run(() => Fail(HttpRequestError.ResponseEnded)));
        _toServer.Enqueue(AbortHandler);
        if (_toServer.Count == 1) _world.Clock.After(Latency(), () => Transmit(_toServer, _world.Now));
    }

    private void AbortHandler() => _server?.Run(() =>
    {
        Requests.End(Responses.WriteFailure = new OperationCanceledException(Aborted));
        _ = _aborted.CancelAsync();
    });

    private void Fail(HttpRequestError error)
    {
        if (_hasEnded) return;
        var cause = new HttpRequestException(error);
        if (!_isAnswered) _channel.Observer?.Failed(cause);
        End(new RpcException(new Status(StatusCode.Unavailable, error.ToString(), cause)));
    }

    /// <summary>Ends the call for the client.</summary>
    private void End(RpcException? failure)
    {
        _hasEnded = true;
        if (failure is not null)
            _world.Log(() => $"{_channel.Client.Name} to {_channel.Target}{_method}: {failure.Status.StatusCode} "
                + failure.Status.Detail);
        Requests.WriteFailure = failure ?? (Exception)new InvalidOperationException("The call is complete.");
        Responses.End(failure);
        _deadline?.Dispose();
        _cancellation.Unregister();
        _channel.OpenCalls.Remove(this);
        _channel.Client.Disconnect(Break);
    }
}
