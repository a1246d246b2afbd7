using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.Memory;

/// <summary>Requests that are short on the wire, but large in memory.</summary>
public sealed class GrpcRequestBodyTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    private static readonly Marshaller<byte[]> Raw = new(bytes => bytes, bytes => bytes);

    /// <summary>
    /// The request ends with a malformed byte. If the node parsed the request, the status would be a parse error
    /// instead of Unauthenticated.
    /// </summary>
    [Theory]
    [InlineData("gzip", 100_000)]
    [InlineData("deflate", 100_000)]
    [InlineData("gzip", 30_000)]
    [InlineData("identity", 30_000)]
    public async Task An_anonymous_request_is_refused_before_it_is_parsed(string encoding, int conditions)
    {
        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => SendAsync(cluster.Dial(null), encoding, [.. EmptyConditions(conditions), 0xFF]));
        Assert.Equal(StatusCode.Unauthenticated, refusal.StatusCode);
    }

    [Fact]
    public async Task A_compressing_client_signs_in_and_writes()
    {
        var (gzip, root) = (Compress("gzip"), cluster.Dial(cluster.Authority.MakeClient("root")));
        await new Users.UsersClient(root).AddUserAsync(new() { Name = "ann", Password = UserCluster.Password }, gzip);
        var signedIn = await new Users.UsersClient(cluster.Dial(null))
            .SignInAsync(new() { Name = "ann", Password = UserCluster.Password }, gzip);
        Assert.NotEmpty(signedIn.Token);

        // Half of the value is incompressible, so the request is large both before and after it is inflated.
        var value = new byte[400_000];
        new Random(1).NextBytes(value.AsSpan(200_000));
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(value) };
        await new Kv.KvClient(root).PutAsync(put, gzip);
        Assert.Equal(put.Value, (await new Kv.KvClient(root).GetAsync(new() { Key = put.Key }, gzip)).Kv.Value);
    }

    internal static byte[] EmptyConditions(int count) =>
        Convert.FromHexString(string.Concat(Enumerable.Repeat("1200", count)));

    internal static Task<byte[]> SendAsync(CallInvoker node, string encoding, byte[] transaction) =>
        node.AsyncUnaryCall(new Method<byte[], byte[]>(MethodType.Unary, "kvstore.v1.Kv", "Transaction", Raw, Raw),
            null, new CallOptions(Compress(encoding)), transaction).ResponseAsync;

    private static Metadata Compress(string encoding) => new() { { "grpc-internal-encoding-request", encoding } };
}
