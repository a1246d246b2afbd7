using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Keeps the responses that are too large for a peer frame, until the forwarding node fetches them with gRPC. They then
/// have HTTP/2's flow control and that node's memory budget, and a write need not be repeated. The fetch is an empty
/// call of the same method with a ticket, which is secret and works once. It skips all later stages, because the
/// original call has passed them. Thread-safe.
/// </summary>
internal sealed class LargeResponses(TimeProvider timers) : PipelineStage(StageScope.Request)
{
    public const string Header = "kvstore-response-ticket";

    private static readonly TimeSpan KeptFor = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, (IMessage Response, TaskCompletionSource Fetched)> _kept = [];

    /// <summary>Completes when the response has been fetched or dropped.</summary>
    /// <param name="announce">Sends the ticket to the forwarding node.</param>
    public async Task KeepAsync(IMessage response, Action<string> announce, CancellationToken cancellationToken)
    {
        var ticket = $"{Ambient.NewId():X16}{Ambient.NewId():X16}";
        var fetched = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _kept[ticket] = (response, fetched);
        announce(ticket);
        // If the response is dropped, its fetch fails, so the caller learns of it.
        await fetched.Task.WaitAsync(KeptFor, timers, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _kept.TryRemove(ticket, out _);
    }

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => !method.InFrames ? next
        : call => call.Context.Request.Header(Header) is { } ticket
            ? Task.FromResult<TResponse?>(Fetch<TResponse>(ticket, call.Context)) : next(call);

    private TResponse Fetch<TResponse>(string ticket, RequestContext context)
    {
        if (!_kept.TryRemove(ticket, out var kept) || kept.Response is not TResponse response)
            throw new RpcException(new Status(StatusCode.Unavailable, "this node keeps no response for the ticket"));
        context.Memory.Response.Transfer(kept.Response.CalculateSize());
        kept.Fetched.SetResult();
        return response;
    }
}
