using System.Net;
using System.Security.Cryptography.X509Certificates;
using KvStore.Node;
using KvStore.Server.Memory;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http.Batching;

/// <summary>
/// One request of a batch, and its response. It has the batch's caller and connection, but its own memory reservations,
/// time limit and leader hint.
/// </summary>
internal sealed class BatchItem : RouteExchange
{
    private readonly HttpExchange _batch;
    private readonly ItemHead _head = new();
    private readonly byte[] _body = [];
    private Stack<(Func<object, Task> Callback, object State)>? _onCompleted;
    private volatile bool _hasFinished, _isAborted;
    private Problem? _refusal;

    /// <summary>Copies the item, so that a slow item does not keep the whole batch in memory.</summary>
    public BatchItem(int index, ReadOnlySpan<byte> head, ReadOnlySpan<byte> body, HttpExchange batch)
    {
        _batch = batch;
        Index = index;
        RequestBytes = head.Length + body.Length;
        Caller = batch.Caller;
        Token = batch.Token;
        Failures = batch.Failures;
        Memory = new CallMemory(batch.Memory.Budget, this, isGrpc: false);

        _refusal = _head.Parse(head) ?? CheckCredentials() ?? CheckSize(body);
        if (_refusal is null) _body = body.ToArray();
    }

    public int Index { get; }

    public int RequestBytes { get; }

    public override string Method => _head.Method;

    public override IHeaderDictionary RequestHeaders => _head.Headers;

    public override HeaderDictionary ResponseHeaders { get; } = new(capacity: 7);

    public override int Status { get; set; } = StatusCodes.Status200OK;

    /// <summary>The body of the response.</summary>
    public ReadOnlyMemory<byte> Content { get; set; }

    public override long? BodyLength => _body.Length;

    public override bool IsAdmitted => true;

    public override CancellationToken Aborted => _batch.Aborted;

    public override IPAddress? RemoteAddress => _batch.RemoteAddress;

    public override X509Certificate2? Certificate => _batch.Certificate;

    public override bool HasTls => _batch.HasTls;

    public override bool IsHttps => _batch.IsHttps;

    public override string Host => _batch.Host;

    public override int LocalPort => _batch.LocalPort;

    public override string? ConnectionId => _batch.ConnectionId;

    /// <summary>Produces the response, which reports any error.</summary>
    public async ValueTask RunAsync(HttpApi api, string keyspace)
    {
        if (_refusal is null)
            await api.ServeAsync(this, new RequestTarget(_head.Target), keyspace).ConfigureAwait(false);

        _hasFinished = true;
        if (_isAborted) _refusal = Interrupted();
        if (_refusal is null) return;
        ResponseHeaders.Clear();
        _refusal.Send(this);
    }

    public override ValueTask<ReadOnlyMemory<byte>> ReadBodyAsync(int bytesMax)
    {
        RequestBody.RequirePlain(this);
        return new(_body);
    }

    public override Task SendAsync(ReadOnlyMemory<byte> body)
    {
        Write(body);
        return Task.CompletedTask;
    }

    /// <summary>A frame has the length of its body, so only the response to HEAD needs Content-Length.</summary>
    public override void Write(ReadOnlyMemory<byte> body)
    {
        if (HttpMethods.IsHead(Method)) ResponseHeaders.ContentLength = body.Length;
        else Content = body;
    }

    public override void OnCompleted(Func<object, Task> callback, object state) =>
        (_onCompleted ??= []).Push((callback, state));

    /// <summary>
    /// A running item fails alone. A finished one is aborted only by the memory budget, because the client does not
    /// read its response, and that ends the whole batch.
    /// </summary>
    public override void Abort()
    {
        if (_hasFinished) _batch.Abort();
        else _isAborted = true;
    }

    /// <summary>Call it when the response has been sent, or will never be.</summary>
    public async ValueTask ReleaseAsync()
    {
        Memory.Complete();
        while (_onCompleted?.TryPop(out var next) == true) await next.Callback(next.State).ConfigureAwait(false);
    }

    private static Problem? CheckSize(ReadOnlySpan<byte> body) => body.Length <= BatchFormat.BodyBytesMax ? null
        : new(NodeErrorCode.InvalidArgument,
            $"the item's body exceeds the limit of {BatchFormat.BodyBytesMax} bytes; send the request alone")
        {
            Status = StatusCodes.Status413PayloadTooLarge,
        };

    /// <summary>Ignoring the header would run the item as another user than its sender intends.</summary>
    private Problem? CheckCredentials() =>
        RequestHeaders.Authorization is { Count: > 0 } own && own != _batch.RequestHeaders.Authorization
            ? new(NodeErrorCode.InvalidArgument,
                "Authorization: an item has the credentials of its batch; send it in a batch of its own user")
            : null;

    private Problem Interrupted() =>
        new(new NodeError(NodeErrorCode.Unavailable, "the request was interrupted; try again")
        {
            OutcomeUnknown = !HttpMethods.IsGet(Method) && !HttpMethods.IsHead(Method),
        });
}
