using System.Buffers.Binary;
using System.Net;
using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A write whose deadline passes after it was proposed reports that it may still take effect.</summary>
public sealed class UnknownOutcomeTests : IAsyncLifetime
{
    private const string DeadlineExceeded = "4";
    private readonly StalledDisk _disk = new();
    private readonly SingleNode _node = new();
    // Unlike a gRPC client, this client has no deadline timer that could cancel the call first.
    private readonly HttpClient _http = new();

    public async Task InitializeAsync()
    {
        // Long timeouts keep the leader from stepping down over its stalled disk before the deadline, which would also
        // produce an unknown outcome.
        _node.Options =
            _node.Options with { ElectionTimeoutMinMilliseconds = 4000, ElectionTimeoutMaxMilliseconds = 4500 };
        _node.Host.Disk = _disk;
        await _node.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        _http.Dispose();
        _disk.GoOn();
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task The_deadline_of_a_proposed_write_leaves_its_outcome_unknown()
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFromUtf8("1") };
        Assert.Equal("0", (await CallAsync("Put", put, "60S")).Status);
        _disk.Stall();
        var (status, error) = await CallAsync("Put", put, "1S");
        // The outcome must be unknown exactly when the write is blocked in a disk sync. On a busy machine the write may
        // never reach the disk, because its deadline passes or the leader steps down before it is proposed.
        Assert.Equal(_disk.HoldsUp, error!.OutcomeUnknown);
        if (error.Code != ErrorCode.Unavailable)
            Assert.Equal((DeadlineExceeded, ErrorCode.DeadlineExceeded), (status, error.Code));
    }

    private async Task<(string Status, Error? Error)> CallAsync(string method, IMessage message, string timeout)
    {
        var body = new byte[5 + message.CalculateSize()];
        BinaryPrimitives.WriteInt32BigEndian(body.AsSpan(1), message.CalculateSize());
        message.WriteTo(body.AsSpan(5));
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{_node.Endpoint}/kvstore.v1.Kv/{method}")
        {
            Version = HttpVersion.Version20, VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(body),
        };
        request.Content.Headers.TryAddWithoutValidation("content-type", "application/grpc");
        request.Headers.Add("te", "trailers");
        request.Headers.Add("grpc-timeout", timeout);
        using var response = await _http.SendAsync(request);
        await response.Content.ReadAsByteArrayAsync();
        return (Find(response, "grpc-status")!,
            Find(response, "kvstore-error-bin") is { } error
                ? Error.Parser.ParseFrom(Convert.FromBase64String(error.PadRight((error.Length + 3) / 4 * 4, '=')))
                : null);
    }

    private static string? Find(HttpResponseMessage response, string name) =>
        response.TrailingHeaders.TryGetValues(name, out var values) || response.Headers.TryGetValues(name, out values)
            ? string.Join(",", values) : null;
}
