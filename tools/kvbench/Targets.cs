using KvStore.Client;

namespace KvStore.Bench;

internal static class Targets
{
    public static async Task<ITarget> OpenAsync(BenchOptions options)
    {
        if (options.Target is TargetKind.Etcd or TargetKind.DotNext) return new EtcdTarget(options);
        var transport = options.Target == TargetKind.Session ? KvTransport.Session : KvTransport.Unary;
        var client = await options.Cluster.ConnectAsync(transport);
        return options.Load == LoadKind.Transfer || options.UsesHotKeys
            ? new TransactionTarget(options, client) : new SdkTarget(options, client);
    }
}
