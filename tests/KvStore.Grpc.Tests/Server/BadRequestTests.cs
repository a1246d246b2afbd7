using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Grpc.Tests.Server;

/// <summary>Requests that violate the protocol get a definite status, and the connection stays usable.</summary>
public sealed class BadRequestTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const int MessageLimit = 4 << 20;
    private const int InvalidArgument = 3;
    private static readonly byte[] Get = RawClient.Frame(new GetRequest { Key = ByteString.CopyFromUtf8("a") });

    private static readonly BadRequest[] Requests =
    [
        new("no message", StatusCode.Internal, []),
        new("half a header", StatusCode.Internal, [0, 0, 0]),
        new("truncated message", StatusCode.Internal, [.. RawClient.Header(0, 9), 1]),
        new("truncated message of a session", StatusCode.Internal, [.. RawClient.Header(0, 9), 1], "Session"),
        new("two messages of a unary call", StatusCode.Internal, [.. Get, .. Get]),
        new("garbage instead of protobuf", StatusCode.Internal, RawClient.Frame(0, [255, 255])),
        new("garbage instead of protobuf in a session", StatusCode.Internal, RawClient.Frame(0, [255, 255]), "Session"),
        new("compression flag 2", StatusCode.Unknown, RawClient.Frame(2, [])),
        new("oversized message", StatusCode.ResourceExhausted, RawClient.Frame(0, new byte[MessageLimit + 1])),
        new("oversized length without the bytes", StatusCode.ResourceExhausted, RawClient.Header(0, int.MaxValue)),
        new("length that no array has", StatusCode.Unknown, RawClient.Header(0, uint.MaxValue)),
        new("oversized message of a session", StatusCode.ResourceExhausted, RawClient.Header(0, MessageLimit + 1),
            "Session"),
        new("garbage instead of protobuf in a watch", StatusCode.Internal, RawClient.Frame(0, [255, 255]),
            "../kvstore.v1.Watch/Watch"),
        new("gzip bomb", StatusCode.ResourceExhausted, RawClient.Frame(1, RawClient.Gzip(new byte[MessageLimit * 8])),
            Edit: With("grpc-encoding", "gzip")),
        new("gzip bomb in a session", StatusCode.ResourceExhausted,
            RawClient.Frame(1, RawClient.Gzip(new byte[MessageLimit * 8])), "Session", With("grpc-encoding", "gzip")),
        new("compressed without an encoding", StatusCode.Internal, RawClient.Frame(1, RawClient.Gzip([]))),
        new("unknown encoding", StatusCode.Unimplemented, RawClient.Frame(1, [1]),
            Edit: With("grpc-encoding", "snappy")),
        new("unknown method", StatusCode.Unimplemented, Get, "Nope"),
        new("unknown service", StatusCode.Unimplemented, Get, "../no.such.Service/Method"),
    ];

    public static TheoryData<string> Names => [.. Requests.Select(request => request.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Is_refused_and_the_connection_survives(string name)
    {
        var request = Requests.Single(request => request.Name == name);
        using var client = new RawClient(node.Endpoint);

        var refused = await client.SendAsync(request.Body, request.Method, request.Edit).Soon();
        Assert.Equal(200, refused.HttpStatus);
        Assert.True(refused.GrpcStatus == ((int)request.Expected).ToString(),
            $"expected {request.Expected}, got {refused.GrpcStatus} {refused.GrpcMessage}");
        Assert.NotEmpty(refused.GrpcMessage!);

        Assert.Equal("0", (await client.SendAsync(Get, "Get").Soon()).GrpcStatus);
        Assert.Equal(1, client.Connections);
    }

    [Fact]
    public async Task Gzip_requests_are_understood_whole()
    {
        using var client = new RawClient(node.Endpoint);
        var put = new PutRequest
        {
            Key = ByteString.CopyFromUtf8("zipped"), Value = ByteString.CopyFrom(new byte[100_000]),
        };
        Assert.Equal("0",
            (await client.SendAsync(RawClient.Frame(1, RawClient.Gzip(put.ToByteArray())), "Put",
                With("grpc-encoding", "gzip")).Soon()).GrpcStatus);
        var read = await client.SendAsync(RawClient.Frame(new GetRequest { Key = put.Key }), "Get").Soon();
        Assert.Equal(put.Value, GetResponse.Parser.ParseFrom(read.Body.AsSpan(5)).Kv.Value);
    }

    [Fact]
    public async Task A_refusal_of_the_node_says_what_and_why_beside_its_status()
    {
        using var client = new RawClient(node.Endpoint);
        var refused = await client.SendAsync(RawClient.Frame(new GetRequest()), "Get").Soon();
        Assert.Equal((InvalidArgument.ToString(), ErrorCode.InvalidArgument),
            (refused.GrpcStatus, refused.Error!.Code));
        Assert.Contains("key", refused.Error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("application/json")]
    [InlineData("application/grpc-web")]
    [InlineData("")]
    public async Task What_is_not_grpc_is_told_so(string contentType)
    {
        using var client = new RawClient(node.Endpoint);
        var response = await client.SendAsync(Get, "Get", request =>
        {
            request.Content!.Headers.Remove("content-type");
            if (contentType.Length > 0) request.Content.Headers.TryAddWithoutValidation("content-type", contentType);
        }).Soon();
        Assert.Equal((415, null), (response.HttpStatus, response.GrpcStatus == "0" ? "0" : null));
    }

    private static Action<HttpRequestMessage> With(string name, string value) =>
        request => request.Headers.TryAddWithoutValidation(name, value);
}
