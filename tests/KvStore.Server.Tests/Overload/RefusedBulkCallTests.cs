using KvStore.Node;
using KvStore.Server.Methods;
using KvStore.Server.Session;
using KvStore.Server.Tests.Pipeline;

namespace KvStore.Server.Tests.Overload;

public sealed class RefusedBulkCallTests
{
    [Fact]
    public async Task A_refused_load_does_not_reach_the_throttle()
    {
        var method = MethodTable.All.First(each => each.Bulk == BulkLoad.Always);
        var handler = new BulkCalls(throttle: null!).Wrap<object, object>(method, call =>
        {
            call.Context.Request.Refusal = new NodeException(new NodeError(NodeErrorCode.ResourceExhausted, ""));
            return Task.FromResult<object?>(null);
        });

        Assert.Null(await handler(new(FakeRequest.ContextOf(method), new object())));
    }
}
