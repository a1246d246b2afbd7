using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Reports;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Makes the calls that need every link: calls between the leaders of all groups, and calls that each node forwards to
/// each group. It writes a few keys per group, which no workload uses.
/// </summary>
internal sealed class LinkProbe(NemesisContext context) : IDisposable
{
    private static readonly TimeSpan LeaseTime = TimeSpan.FromSeconds(60);

    private readonly List<GrpcChannel> _channels = [.. context.Cluster.Endpoints.Select(each => Open(context, each))];

    /// <summary>The value of the writes that cross a link.</summary>
    public string Value { get; init; } = "1";

    /// <exception cref="TimeoutException">A call has failed or has not finished in time.</exception>
    public async Task RunAsync(TimeSpan limit)
    {
        using var timeout = new CancellationTokenSource(limit);
        var (token, groups) = (timeout.Token, GroupMap.Empty);
        await RequireAsync("reading the cluster map",
            async () => groups = GroupMap.From(await context.Client.Cluster.MapAsync(token)));
        await Task.WhenAll(
        [
            RequireAsync("a transaction across groups", () => context.Client.Transaction().AcrossRanges()
                .Then(Keys("commit").Select(key => KvOperation.Put(key, Value)))
                .CommitAsync(cancellationToken: token).AsTask()),
            RequireAsync("a lock handover with fenced puts", () => HandOverLockAsync(Keys("lock"), token)),
            RequireAsync("a lease with keys in all groups", () => UseLeaseAsync(Keys("lease"), token)),
            .. Enumerable.Range(0, context.Nodes).Select(node =>
                RequireAsync($"a call through node {node + 1}", () => CallThroughAsync(node, Keys("plain"), token))),
        ]);

        List<string> Keys(string use) =>
            [.. Enumerable.Range('!', 94).Select(first => $"{(char)first}~link-{use}").DistinctBy(groups.GroupOf)];

        async Task RequireAsync(string what, Func<Task> calls)
        {
            try
            {
                await calls().WaitAsync(token);
            }
            catch (Exception e) when (e is KvException or RpcException or OperationCanceledException)
            {
                throw new TimeoutException($"{what} has failed: {e.Message}", e);
            }
        }
    }

    public void Dispose()
    {
        foreach (var channel in _channels) channel.Dispose();
    }

    private static GrpcChannel Open(NemesisContext context, string endpoint)
    {
        var (handler, hasTls) = (new SocketsHttpHandler { UseProxy = false }, context.Cluster.TakesTls);
        if (hasTls)
        {
            var files = context.Cluster.Certificates!.In(new KvClientOptions());
            handler.SslOptions = context.Cluster.Certificates.Trust();
            handler.SslOptions.ClientCertificates =
                [X509Certificate2.CreateFromPemFile(files.CertificateFile!, files.KeyFile)];
        }
        return GrpcChannel.ForAddress($"{(hasTls ? "https" : "http")}://{endpoint}",
            new() { HttpHandler = handler, DisposeHttpClient = true });
    }

    /// <summary>The second holder gets the lock only after every group has given up the first token.</summary>
    private async Task HandOverLockAsync(List<string> keys, CancellationToken token)
    {
        var (client, name) = (context.Client, $"link-{Guid.NewGuid():N}");
        for (var holder = 0; holder < 2; holder++)
        {
            await using var held = await client.Locks.AcquireAsync(name, cancellationToken: token);
            await Task.WhenAll(keys.Select(key => client.PutAsync(key, "1", new() { Fence = held }, token).AsTask()));
        }
    }

    private async Task UseLeaseAsync(List<string> keys, CancellationToken token)
    {
        var client = context.Client;
        var lease = await client.Leases.GrantUnattendedAsync(LeaseTime, cancellationToken: token);
        await Task.WhenAll(keys.Select(key => client.PutAsync(key, "1", new() { Lease = lease }, token).AsTask()));
        await client.Leases.RevokeAsync(lease, token);
        foreach (var key in keys)
            while (await client.GetAsync(key, cancellationToken: token) is not null) await Task.Delay(50, token);
    }

    /// <summary>Without the SDK, a node must forward the put in a frame, and the scan by gRPC.</summary>
    private async Task CallThroughAsync(int node, List<string> keys, CancellationToken token)
    {
        var kv = new Kv.KvClient(_channels[node]);
        await Task.WhenAll(keys.Select(ByteString.CopyFromUtf8).Select(async key =>
        {
            await kv.PutAsync(new() { Key = key, Value = ByteString.CopyFromUtf8(Value) }, cancellationToken: token);
            await kv.ScanAsync(new() { Start = key, Limit = 1, PerRange = true }, cancellationToken: token);
        }));
        var status = await context.Leaders.StatusAsync(node, LeaseTime);
        if (status is not { Ready: true })
            throw new TimeoutException($"node {node + 1} is not ready: {status?.NotReadyReason ?? "no response"}");
        if (status.Replicas.FirstOrDefault(replica => replica is { Leader: 0, IsRemoved: false }) is { } leaderless)
            throw new TimeoutException($"node {node + 1} knows no leader of group {leaderless.Group}");
    }
}
