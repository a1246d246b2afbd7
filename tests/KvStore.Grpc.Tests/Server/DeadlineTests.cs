using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Grpc.Tests.Server;

/// <summary>
/// Tests a node's response when a call's deadline expires before the write is proposed to Raft. The test client never
/// cancels a call itself. A deadline that expires after the proposal gives an unknown outcome, which the server's own
/// tests cover with a stalled disk.
/// </summary>
public sealed class DeadlineTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const string DeadlineExceeded = "4";
    private static readonly PutRequest Put = new()
    {
        Key = ByteString.CopyFromUtf8("late"), Value = ByteString.CopyFromUtf8("1"),
    };

    [Fact]
    public async Task A_write_whose_time_was_up_when_it_came_is_not_done()
    {
        using var client = new RawClient(node.Endpoint);
        var refused = await client.SendAsync(RawClient.Frame(Put), "Put", Within("1n")).Soon();
        Assert.Equal((DeadlineExceeded, ErrorCode.DeadlineExceeded, false),
            (refused.GrpcStatus, refused.Error!.Code, refused.Error.OutcomeUnknown));
        Assert.Null(
            GetResponse.Parser.ParseFrom(
                (await client.SendAsync(RawClient.Frame(new GetRequest { Key = Put.Key }), "Get")
                    .Soon()).Body.AsSpan(5)).Kv);
        Assert.Equal(1, client.Connections);
    }

    [Fact]
    public async Task A_write_that_found_no_leader_in_its_time_was_definitely_not_proposed()
    {
        // Only one of two initial members runs, so it never has a leader.
        await using SingleNode alone = new(), absent = new();
        await using var server =
            await SingleNode.LaunchAsync(alone.Options with { Founders = SingleNode.FoundersOf(alone, absent) });
        using var client = new RawClient(alone.Endpoint);
        var refused = await client.SendAsync(RawClient.Frame(Put), "Put", Within("30S")).Soon();
        // The deadline above is long, because on a busy machine gRPC would cancel a call with a short deadline
        // before the node could respond.
        Assert.True(
            refused.Error is { Code: ErrorCode.DeadlineExceeded or ErrorCode.Unavailable, OutcomeUnknown: false },
            $"{refused}");
        await server.StopAsync(CancellationToken.None);
    }

    private static Action<HttpRequestMessage> Within(string timeout) =>
        request => request.Headers.Add("grpc-timeout", timeout);
}
