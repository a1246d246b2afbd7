using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Channels;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Memory;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Pipeline;

/// <summary>Lets generated gRPC clients make <see cref="NestedCalls"/>. Thread-safe.</summary>
internal sealed class NestedCallInvoker(NestedCalls handlers, IncomingRequest outer, CancellationToken aborted)
    : CallInvoker
{
    private static readonly Task<Metadata> NoHeaders = Task.FromResult(Metadata.Empty);

    /// <summary>A call may outlive the request, whose web server context is then reused.</summary>
    private readonly NestedRequest _origin = new(outer, null, aborted);

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request) =>
        new(RunAsync<TRequest, TResponse>(method, options, request)!, NoHeaders, () => Status.DefaultSuccess,
            () => Metadata.Empty, () => { });

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var (responses, stop) = Stream(method, options, request, requests: null);
        return new(responses, NoHeaders, () => Status.DefaultSuccess, () => Metadata.Empty, stop);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        // An unbounded channel would allocate a segment of its queue in advance, for every idle stream.
        var requests = new Pipe<TRequest>(Channel.CreateBounded<TRequest>(int.MaxValue), CancellationToken.None);
        var (responses, stop) = Stream(method, options, request: null, requests);
        return new(requests, responses, NoHeaders, () => Status.DefaultSuccess, () => Metadata.Empty, stop);
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw new NotSupportedException("Local calls are asynchronous.");

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        throw new NotSupportedException("The server has no client-streaming calls.");

    private (Pipe<TResponse> Responses, Action Stop) Stream<TRequest, TResponse>(Method<TRequest, TResponse> method,
        CallOptions options, TRequest? request, Pipe<TRequest>? requests)
        where TRequest : class
        where TResponse : class
    {
        var stop = new CancellationTokenSource();
        var channel = Channel.CreateBounded<TResponse>(1);
        _ = ServeAsync();
        return (new Pipe<TResponse>(channel, CancellationToken.None), stop.Cancel);

        async Task ServeAsync()
        {
            using var link = options.CancellationToken.Register(stop.Cancel);
            try
            {
                await RunAsync(method, options.WithCancellationToken(stop.Token), request, requests, channel)
                    .ConfigureAwait(false);
                channel.Writer.Complete();
            }
            catch (Exception e)
            {
                channel.Writer.Complete(e);
            }
        }
    }

    private async Task<TResponse?> RunAsync<TRequest, TResponse>(Method<TRequest, TResponse> wire, CallOptions options,
        TRequest? request, Pipe<TRequest>? requests = null, Channel<TResponse>? responses = null)
        where TRequest : class
        where TResponse : class
    {
        var (method, aborted) = (MethodTable.Find(wire.FullName)!, _origin.Aborted);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(aborted, options.CancellationToken);
        if (options.Deadline - Ambient.UtcNow is { } left)
            cancellation.ExpireAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
        var nested = new NestedRequest(_origin, options.Headers, cancellation.Token);
        // Several streams can run for one request, so they cannot share its reservation for the response.
        if (method.IsStream) nested.Memory = CallMemory.None;
        var context = new RequestContext(nested, method, options.Deadline ?? DateTime.MaxValue, nested.Aborted);
        try
        {
            var writer = responses is null ? null : new Pipe<TResponse>(responses, nested.Aborted);
            return await handlers.Find<TRequest, TResponse>(method)(new(context, request, requests, writer))
                .ConfigureAwait(false);
        }
        catch (Exception e) when ((context.Confine(e) ?? (e as NodeException)?.Error) is { } error)
        {
            throw Errors.ToRpc(error);
        }
        catch (Exception e) when (Errors.IsCancellation(e) && cancellation.IsCancellationRequested
            && !aborted.IsCancellationRequested && !options.CancellationToken.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, "The cluster did not respond in time."));
        }
        finally
        {
            if (nested.HasPassedRateLimit) _origin.HasPassedRateLimit = true;
            // This stops any work that the handler of a stream has left running.
            if (method.IsStream) await cancellation.CancelAsync().ConfigureAwait(false);
        }
    }

    private sealed class Pipe<T>(Channel<T> channel, CancellationToken closed)
        : IAsyncStreamReader<T>, IClientStreamWriter<T>, IServerStreamWriter<T>
    {
        public T Current { get; private set; } = default!;

        public WriteOptions? WriteOptions { get; set; }

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await channel.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false)) return false;
            Current = await channel.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            return true;
        }

        public Task WriteAsync(T message) => channel.Writer.WriteAsync(message, closed).AsTask();

        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(closed, cancellationToken);
            await channel.Writer.WriteAsync(message, either.Token).ConfigureAwait(false);
        }

        public Task CompleteAsync()
        {
            channel.Writer.TryComplete();
            return Task.CompletedTask;
        }
    }

    /// <summary>Has the caller and the connection of its origin, but its own headers.</summary>
    private sealed class NestedRequest : IncomingRequest
    {
        private readonly Metadata? _headers;

        public NestedRequest(IncomingRequest origin, Metadata? headers, CancellationToken aborted)
        {
            (_headers, Aborted, Caller, Token, Memory) = (headers, aborted, origin.Caller, origin.Token, origin.Memory);
            AcceptsCookie = origin.AcceptsCookie;
            (RemoteAddress, Certificate, HasTls) = (origin.RemoteAddress, origin.Certificate, origin.HasTls);
            (IsHttps, Host, Failures) = (origin.IsHttps, origin.Host, origin.Failures);
            LocalPort = origin.LocalPort;
            (IsThrottledOnce, HasPassedRateLimit) = (origin.IsThrottledOnce, origin.HasPassedRateLimit);
        }

        public override CancellationToken Aborted { get; }

        public override IPAddress? RemoteAddress { get; }

        public override X509Certificate2? Certificate { get; }

        public override bool HasTls { get; }

        public override bool IsHttps { get; }

        public override string Host { get; }

        public override int LocalPort { get; }

        public override string? Header(string name) => _headers?.GetValue(name);

        public override string? CallHeader(string name) => Header(name);
    }
}
