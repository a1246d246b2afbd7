namespace KvStore.Bench.Suite.Overload;

/// <summary>An API through which a cluster is overloaded.</summary>
/// <param name="CapacityCallers">The callers that keep the nodes busy without building a long queue.</param>
/// <param name="Callers">The callers at three times the capacity. A higher load has proportionally more.</param>
/// <param name="Connect">Returns the requests of the given number of callers to a filled cluster.</param>
internal sealed record OverloadApi(string Name, int CapacityCallers, int Callers,
    Func<LocalCluster, LoadShape, int, Task<IRequests>> Connect)
{
    public static readonly OverloadApi
        Sdk = new(".NET SDK", 2048, 100_000, (cluster, shape, _) => SdkRequests.ConnectAsync(cluster, shape)),
        Grpc = new("gRPC", 512, 4000, (cluster, shape, _) => Retrying(GrpcAttempts.Native(cluster, shape))),
        Etcd = new("etcd API", 512, 4000, (cluster, shape, _) => Retrying(GrpcAttempts.Etcd(cluster, shape))),
        Http = new("HTTP", 256, 1000,
            (cluster, shape, callers) => Retrying(new HttpAttempts(cluster, shape, callers, callsPerRequest: 1))),
        Batch = new("HTTP batches of 64", 32, 1000,
            (cluster, shape, callers) => Retrying(new HttpAttempts(cluster, shape, callers, callsPerRequest: 64)));

    private static Task<IRequests> Retrying(IAttempts attempts) =>
        Task.FromResult<IRequests>(new RetryingRequests(attempts));
}
