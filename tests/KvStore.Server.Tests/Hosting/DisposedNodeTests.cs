namespace KvStore.Server.Tests.Hosting;

public sealed class DisposedNodeTests
{
    [Fact]
    public async Task A_node_that_is_disposed_without_a_stop_is_garbage()
    {
        var home = new SingleNode();
        try
        {
            var node = await StartAndDisposeAsync(home);
            // Threads that are still exiting may refer to the node for a moment.
            await Patiently.UntilAsync(() =>
            {
                GC.Collect();
                return !node.IsAlive;
            }, "the node has been collected");
        }
        finally
        {
            await home.DisposeAsync();
        }
    }

    private static async Task<WeakReference> StartAndDisposeAsync(SingleNode home)
    {
        await using var server = await SingleNode.StartAsync(home.Options);
        return new WeakReference(server);
    }
}
