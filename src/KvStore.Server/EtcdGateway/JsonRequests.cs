using System.Buffers;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.Json;
using KvStore.Server.Http;
using KvStore.Server.Memory;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.EtcdGateway;

/// <summary>Reads the body of a gateway request as one message, or as a sequence of messages.</summary>
internal sealed class JsonRequests<T>(HttpContext http, MessageDescriptor type, int bytesMax) : IAsyncStreamReader<T>
    where T : class
{
    /// <summary>
    /// An incomplete request in a stream is parsed again each time more bytes arrive. Above this size, which only long
    /// keys reach, it is parsed again only after a closing brace, and only a limited number of times.
    /// </summary>
    private const int LongBytes = 64 << 10, LongParsesMax = 16;
    /// <summary>
    /// Each nesting level of a transaction takes three nesting levels of JSON. One further level is parsed, so that its
    /// refusal names the limit of transactions.
    /// </summary>
    private const int DepthMax = 3 * (StateMachine.Transactions.TransactionLimits.EtcdDepthMax + 1) + 2;

    private readonly Lock _lock = new();
    private readonly Reservation _memory = HttpExchange.Of(http).Memory.Request;
    private Task _reading = Task.CompletedTask;
    private bool _isClosed;

    public T Current { get; private set; } = null!;

    /// <summary>Reads the whole body. An empty body is an empty message.</summary>
    /// <exception cref="RpcException">The body is too large, or is not a valid request.</exception>
    public async Task<T> ReadSingleAsync()
    {
        ReadOnlySequence<byte> rest;
        try
        {
            rest = new(await RequestBody.ReadAsync(http, bytesMax).ConfigureAwait(false));
        }
        catch (BadHttpRequestException e) when (e.StatusCode == StatusCodes.Status413PayloadTooLarge)
        {
            throw EtcdError.RequestTooLarge.ToException();
        }
        var request = TakeMessage(ref rest, isComplete: true) ?? (T)type.Parser.ParseFrom(ByteString.Empty);
        return TakeMessage(ref rest, isComplete: true) is null ? request : throw Invalid("expected one JSON object");
    }

    public Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            var next = _isClosed ? Task.FromResult(false) : ReadNextAsync(cancellationToken);
            _reading = next;
            return next;
        }
    }

    /// <summary>Cancels any read that the handler has left pending, because the web server reuses the reader.</summary>
    public async Task CloseAsync()
    {
        lock (_lock) _isClosed = true;
        if (_reading.IsCompleted) return;
        http.Request.BodyReader.CancelPendingRead();
        await _reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<bool> ReadNextAsync(CancellationToken cancellationToken)
    {
        var reader = http.Request.BodyReader;
        _memory.Release();
        for (long seen = 0, longParses = 0; ;)
        {
            var read = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            var (rest, examined) = (read.Buffer, read.Buffer.End);
            try
            {
                if (read.IsCanceled) throw new OperationCanceledException();
                var mayBeComplete =
                    seen <= LongBytes || read.IsCompleted || rest.Slice(seen).PositionOf((byte)'}') is not null;
                if (mayBeComplete && TakeMessage(ref rest, read.IsCompleted) is { } request)
                {
                    (Current, examined) = (request, rest.Start);
                    return true;
                }

                if (read.IsCompleted) return false;
                if (mayBeComplete && seen > LongBytes) longParses++;
                seen = rest.Length;
                if (seen > bytesMax || longParses > LongParsesMax) throw EtcdError.RequestTooLarge.ToException();
            }
            finally
            {
                reader.AdvanceTo(rest.Start, examined);
            }
            if (seen <= LongBytes) continue;
            await _memory.HoldAsync(bytesMax, cancellationToken).ConfigureAwait(false);
            _memory.Transfer(bytesMax);
        }
    }

    /// <summary>Returns null if the bytes do not begin with a complete JSON value.</summary>
    private T? TakeMessage(ref ReadOnlySequence<byte> bytes, bool isComplete)
    {
        var space = new SequenceReader<byte>(bytes);
        space.IsNext(Encoding.UTF8.Preamble, advancePast: true);
        space.AdvancePastAny(" \t\r\n"u8);
        bytes = space.UnreadSequence;
        if (bytes.IsEmpty) return null;
        try
        {
            var options = new JsonReaderOptions { MaxDepth = DepthMax };
            var reader = new Utf8JsonReader(bytes, isComplete, new JsonReaderState(options));
            if (!reader.Read() || !reader.TrySkip()) return null;
            var json = bytes.Slice(0, reader.BytesConsumed);
            bytes = bytes.Slice(json.End);
            var memory = new ParsingMemory(_memory);
            return (T)JsonToProtobuf.Parse(json.IsSingleSegment ? json.FirstSpan : json.ToArray(), options, type,
                () => memory.Add(ParsingMemory.ObjectBytes));
        }
        catch (Exception e) when (e is JsonException or InvalidProtocolBufferException)
        {
            throw Invalid(e.Message);
        }
    }

    private static RpcException Invalid(string reason) =>
        new(new Status(StatusCode.InvalidArgument, $"the request is not valid: {reason}"));
}
