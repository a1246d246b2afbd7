using Grpc.Core;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// Tests that a node authenticates the caller before it parses a large request. The requests are not valid protobuf, so
/// the error shows whether the node tried to parse them.
/// </summary>
public sealed class EarlyAuthenticationTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory]
    [InlineData("kvstore.v1.Kv", "Put", StatusCode.Unauthenticated)]
    [InlineData("kvstore.v1.Users", "SignIn", StatusCode.Unauthenticated)]
    [InlineData("etcdserverpb.KV", "Txn", StatusCode.InvalidArgument)]
    public async Task A_large_request_is_parsed_only_for_a_user(string service, string name, StatusCode refusal)
    {
        var bytes = Marshallers.Create<byte[]>(message => message, message => message);
        var method = new Method<byte[], byte[]>(MethodType.Unary, service, name, bytes, bytes);

        Assert.Equal(refusal, await CallAsync(certificate: null));
        Assert.Equal(StatusCode.Internal, await CallAsync(cluster.Authority.MakeClient("root")));

        async Task<StatusCode> CallAsync(string? certificate) => (await Assert.ThrowsAsync<RpcException>(() =>
            cluster.Dial(certificate).AsyncUnaryCall(method, null, default, new byte[1 << 20]).ResponseAsync))
            .StatusCode;
    }
}
