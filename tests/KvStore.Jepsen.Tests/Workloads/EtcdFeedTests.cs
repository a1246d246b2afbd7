using Grpc.Core;
using KvStore.Jepsen.Workloads.EtcdApi;

namespace KvStore.Jepsen.Tests.Workloads;

public sealed class EtcdFeedTests
{
    [Fact]
    public async Task A_connection_that_breaks_during_a_write_fails_only_the_call()
    {
        var failure = await Assert.ThrowsAsync<RpcException>(() => EtcdFeed.SendAsync(new BrokenStream(), ""));

        Assert.Equal(StatusCode.Unavailable, failure.StatusCode);
    }

    private sealed class BrokenStream : IAsyncStreamWriter<string>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(string message) =>
            Task.FromException(new HttpIOException(HttpRequestError.InvalidResponse));
    }
}
