using Grpc.Core;
using KvStore.Protocol;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <summary>The gRPC API as one console request sees it. Every call passes the authorizer and the audit log.</summary>
internal sealed class ConsoleCalls(CallInvoker invoker)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10), NodeTimeout = TimeSpan.FromSeconds(2);

    public Kv.KvClient Kv => new(invoker);
    public Watch.WatchClient Watch => new(invoker);
    public Lease.LeaseClient Leases => new(invoker);
    public Protocol.V1.Locking.Lock.LockClient Locks => new(invoker);
    public Users.UsersClient Users => new(invoker);
    public Cluster.ClusterClient Cluster => new(invoker);
    public Protocol.V1.Ranges.RangesClient Ranges => new(invoker);
    public Monitoring.MonitoringClient Monitoring => new(invoker);
    public AllNodes AllNodes => new ConsoleNodes(invoker);

    public static CallOptions Options => new(deadline: DateTime.UtcNow + Timeout);

    public Task<ClusterMap> MapAsync() => Cluster.GetMapAsync(new(), Options).ResponseAsync;

    /// <summary>Makes a call on one node. Returns null if that node does not respond.</summary>
    public static Task<T?> AskNodeAsync<T>(ulong node, Func<CallOptions, AsyncUnaryCall<T>> call) where T : class =>
        TryAsync(options => call(options.WithHeaders(new() { { CallHeaders.Node, $"{node}" } })));

    /// <summary>Makes a call that a page can do without. Returns null if it fails or takes too long.</summary>
    public static async Task<T?> TryAsync<T>(Func<CallOptions, AsyncUnaryCall<T>> call) where T : class
    {
        try
        {
            return await call(new CallOptions(deadline: DateTime.UtcNow + NodeTimeout));
        }
        catch (RpcException e) when (e.StatusCode is not (StatusCode.Unauthenticated or StatusCode.PermissionDenied))
        {
            return null;
        }
    }
}
