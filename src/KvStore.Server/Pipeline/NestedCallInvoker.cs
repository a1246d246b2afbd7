using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Channels;
using Grpc.Core;
using KvStore.Server.Access;
using KvStore.Server.Grpc;
using KvStore.Server.Memory;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Pipeline;

/// <summary>Lets generated gRPC clients make <see cref="NestedCalls"/>. Thread-safe.</summary>
internal sealed class NestedCallInvoker(NestedCalls handlers, HttpContext origin, string? token) : CallInvoker
{
    private readonly X509Certificate2? _certificate = origin.Connection.ClientCertificate;
    private readonly IPAddress? _address = origin.Connection.RemoteIpAddress;
    private readonly ITlsHandshakeFeature? _tls = origin.Features.Get<ITlsHandshakeFeature>();
    private readonly string _scheme = origin.Request.Scheme;
    private readonly HostString _host = origin.Request.Host;
    private readonly CancellationToken _aborted = origin.RequestAborted;
    private readonly Caller? _caller = origin.Features.Get<Caller>();
    private readonly CallMemory? _memory = origin.Features.Get<CallMemory>();

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request)
    {
        var handler = handlers.Find<UnaryServerMethod<TRequest, TResponse>>(method);
        return new(RunAsync(method, options, call => handler(request, call)), Task.FromResult(Metadata.Empty),
            () => Status.DefaultSuccess, () => Metadata.Empty, () => { });
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var handler = handlers.Find<ServerStreamingServerMethod<TRequest, TResponse>>(method);
        var (responses, stop) = Stream<TResponse>(method, options, (writer, call) => handler(request, writer, call));
        return new(responses, Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess, () => Metadata.Empty, stop);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        var handler = handlers.Find<DuplexStreamingServerMethod<TRequest, TResponse>>(method);
        // An unbounded channel would allocate a segment of its queue in advance, for every idle stream.
        var requests = new Pipe<TRequest>(Channel.CreateBounded<TRequest>(int.MaxValue), CancellationToken.None);
        var (responses, stop) = Stream<TResponse>(method, options, (writer, call) => handler(requests, writer, call));
        return new(requests, responses, Task.FromResult(Metadata.Empty), () => Status.DefaultSuccess,
            () => Metadata.Empty, stop);
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw new NotSupportedException("Local calls are asynchronous.");

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        throw new NotSupportedException("The server has no client-streaming calls.");

    private (Pipe<TResponse> Responses, Action Stop) Stream<TResponse>(IMethod method, CallOptions options,
        Func<IServerStreamWriter<TResponse>, ServerCallContext, Task> handler)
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
                await RunAsync(method, options.WithCancellationToken(stop.Token), async call =>
                {
                    await handler(new Pipe<TResponse>(channel, call.CancellationToken), call).ConfigureAwait(false);
                    return true;
                }).ConfigureAwait(false);
                channel.Writer.Complete();
            }
            catch (Exception e)
            {
                channel.Writer.Complete(e);
            }
        }
    }

    private async Task<T> RunAsync<T>(IMethod method, CallOptions options, Func<ServerCallContext, Task<T>> handler)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(_aborted, options.CancellationToken);
        if (options.Deadline - DateTime.UtcNow is { } left)
            cancellation.CancelAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
        // Each call has its own HttpContext, because it may outlive the request, whose context is then reused.
        var http = new DefaultHttpContext { RequestAborted = cancellation.Token };
        http.Connection.RemoteIpAddress = _address;
        if (_certificate is not null) http.Connection.ClientCertificate = _certificate;
        (http.Request.Scheme, http.Request.Host) = (_scheme, _host);
        http.Features.Set(_tls);
        http.Features.Set(_caller);
        // Several streams can run for one request, so they cannot share its reservation for the response.
        if (method.Type == MethodType.Unary) http.Features.Set(_memory);
        if (token is not null) http.Request.Headers.Authorization = $"Bearer {token}";
        foreach (var header in options.Headers ?? []) http.Request.Headers[header.Key] = header.Value;
        try
        {
            return await handler(new Call(method, options, http)).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or RpcException { StatusCode: StatusCode.Cancelled }
            && cancellation.IsCancellationRequested && !_aborted.IsCancellationRequested
            && !options.CancellationToken.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, "The cluster did not respond in time."));
        }
        finally
        {
            // This stops any work that the handler of a stream has left running.
            if (method.Type != MethodType.Unary) await cancellation.CancelAsync().ConfigureAwait(false);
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

    private sealed class Call(IMethod method, CallOptions options, HttpContext http)
        : InProcessCall(http, method.FullName, options.Deadline ?? DateTime.MaxValue, http.RequestAborted)
    {
        protected override Metadata RequestHeadersCore { get; } = options.Headers ?? [];
    }
}
