using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Client.Tests.RealServer;

public sealed class SingletonTests(SingleNode node) : SharedNode(node)
{
    private const string Name = "singleton/KvStore.Client.Tests.RealServer.SingletonTests+Worker";

    private readonly Channel<Run> _runs = Channel.CreateUnbounded<Run>();

    [Fact]
    public async Task One_instance_runs_and_another_takes_over_after_a_failure_or_a_stop()
    {
        using var a = await StartAsync(Patiently.Limit);
        var first = await NextAsync();
        using var b = await StartAsync(Patiently.Limit);
        await WaitersAsync(1);
        Assert.False(_runs.Reader.TryPeek(out _));
        await Client.PutAsync("k", "first", new KvWriteOptions { Fence = first.Fence });

        first.End.SetException(new InvalidOperationException("The worker fails."));
        var second = await NextAsync();
        Assert.Same(b.Services.GetRequiredService<IHostApplicationLifetime>(), second.Host);
        await Assert.ThrowsAsync<KvFencedException>(
            async () => await Client.PutAsync("k", "late", new KvWriteOptions { Fence = first.Fence }));

        // A worker that has finished keeps the leadership.
        second.End.SetResult();
        await WaitersAsync(1);
        Assert.Equal(second.Fence.Token, (await Client.Elections.LeaderAsync(Name))!.FencingToken);
        await b.StopAsync();
        var third = await NextAsync();
        Assert.Same(first.Host, third.Host);
        await a.StopAsync();
        Assert.True(third.Cancelled.IsCancellationRequested);
        Assert.Null(await Client.Elections.LeaderAsync(Name));
    }

    [Fact]
    public async Task A_lost_leadership_cancels_the_worker_and_the_instance_campaigns_again()
    {
        using var host = await StartAsync(TimeSpan.FromSeconds(3));
        var first = await NextAsync();
        // On a stalled machine, the lease may have expired by itself.
        if (await Client.Elections.LeaderAsync(Name) is { } leader) await Client.Leases.RevokeAsync(leader.Lease);
        var second = await NextAsync();
        Assert.True(first.Cancelled.IsCancellationRequested);
        Assert.True(second.Fence.Token > first.Fence.Token);
        await host.StopAsync();
    }

    [Fact]
    public void Invalid_options_are_reported_at_registration()
    {
        Action<KvSingletonOptions>[] invalid =
            [o => o.Name = "", o => o.TimeToLive = TimeSpan.Zero, o => o.RestartDelay = TimeSpan.Zero];
        Assert.All(invalid, configure => Assert.Throws<KvInvalidArgumentException>(
            () => new ServiceCollection().AddKvStoreSingleton<Worker>(configure)));
    }

    private async Task<IHost> StartAsync(TimeSpan timeToLive)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(_runs).AddKvStoreClient($"{Endpoint};Prefix={Prefix};Timeout=1m")
            .AddKvStoreSingleton<Worker>(
                o => (o.TimeToLive, o.RestartDelay) = (timeToLive, TimeSpan.FromMilliseconds(1)));
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private Task<Run> NextAsync() => _runs.Reader.ReadAsync().AsTask().WaitAsync(Patiently.Limit);

    private Task WaitersAsync(int count) => Patiently.UntilAsync(
        async () => (await Client.Locks.DescribeAsync(Name)).WaitingCount == count, "the other instance waits");

    private sealed record Run(IHostApplicationLifetime Host, KvFence Fence, CancellationToken Cancelled)
    {
        public TaskCompletionSource End { get; } = new();
    }

    private sealed class Worker(Channel<Run> runs, IHostApplicationLifetime host) : IKvSingletonWorker
    {
        public async Task RunAsync(KvFence fence, CancellationToken cancellationToken)
        {
            var run = new Run(host, fence, cancellationToken);
            await runs.Writer.WriteAsync(run, CancellationToken.None);
            await run.End.Task.WaitAsync(cancellationToken);
        }
    }
}
