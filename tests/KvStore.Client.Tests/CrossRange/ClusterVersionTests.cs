using KvStore.Client.Indexes;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests the SDK's check of the cluster version. The client sees version 2, but the node would accept all of these
/// calls, so any refusal comes from the client.
/// </summary>
public sealed class ClusterVersionTests(SingleNode node) : CrossRangeTest(node)
{
    private readonly RecordedCalls _calls = new() { ClusterVersion = 2 };

    [Fact]
    public async Task The_new_calls_are_refused_until_the_cluster_is_upgraded()
    {
        await using var client = Connect(_calls);
        var nested = KvOperation.Nested([KvCompare.UnchangedSince("a", 1)], [], []);
        Func<Task>[] calls =
        [
            async () => await client.Transaction().AcrossRanges().Then(KvOperation.Put("a", "1")).CommitAsync(),
            async () => await client.Transaction().Then(KvOperation.Put("a", "1")).Else(nested).CommitAsync(),
            () => client.RunAsync(async tx => await tx.IncrementAsync("a")),
            () => client.SnapshotAsync(),
            () => client.Indexes.CreateAsync(new("folded/", "name", new KvIndexField("/name") { IsFolded = true })),
            () => client.Indexes.CreateAsync(new("t/", "name", KvIndexField.Tenant(), new KvIndexField("/name"))),
        ];
        foreach (var call in calls)
        {
            var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(call);
            Assert.Contains("kvctl cluster upgrade", refusal.Message, StringComparison.Ordinal);
            Assert.Equal((KvOutcome.NotApplied, KvErrorReason.ClusterVersionTooLow), (refusal.Outcome, refusal.Reason));
        }
        Assert.Equal("", await StoredAsync());
        _calls.ClusterVersion = null;
        foreach (var call in calls) await call();
        Assert.Equal("a=2", await StoredAsync());
    }

    [Theory]
    [InlineData("second", false, null)]
    [InlineData(null, true, null)]
    [InlineData(null, false, "https://issuer.invalid/document")]
    public async Task An_issuer_is_refused_if_older_nodes_would_ignore_a_setting(string? audience,
        bool acceptsClientId, string? discoveryUrl)
    {
        _calls.ClusterVersion = 6;
        await using var client = Connect(_calls);

        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => client.Users.Issuers.TrustAsync(
            new()
            {
                Name = "sso", Audience = "first", OtherAudiences = audience is null ? [] : [audience],
                AcceptsClientId = acceptsClientId, DiscoveryUrl = discoveryUrl,
            }));

        Assert.Equal(KvErrorReason.ClusterVersionTooLow, refusal.Reason);
    }

    [Fact]
    public async Task A_cron_job_that_matches_either_day_is_refused_at_version_7()
    {
        _calls.ClusterVersion = 7;
        await using var client = Connect(_calls);

        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => new KvScheduler(client, "s")
            .ScheduleAsync("a", KvSchedule.Cron("0 0 1 * 5") with { DayMatch = KvDayMatch.Either }));

        Assert.Equal((KvErrorReason.ClusterVersionTooLow, ""), (refusal.Reason, await StoredAsync()));
    }

    [Fact]
    public async Task Job_ids_and_own_locks_are_refused_at_version_6()
    {
        _calls.ClusterVersion = 6;
        await using var client = Connect(_calls);
        var queue = new KvWorkQueue(client, "ids");
        Func<Task>[] calls =
        [
            () => queue.TryEnqueueAsync("a", "job"), () => client.RunAsync(tx => queue.TryEnqueueInAsync(tx, "a", "")),
            () => client.Keyspaces.CreateAsync("owning", new() { OwnLocks = true }),
        ];
        foreach (var call in calls)
            Assert.Equal(KvErrorReason.ClusterVersionTooLow,
                (await Assert.ThrowsAsync<KvPreconditionFailedException>(call)).Reason);
        Assert.Equal("", await StoredAsync());
    }

    [Fact]
    public async Task The_effects_of_a_job_must_be_colocated_until_the_cluster_is_upgraded()
    {
        await using var client = Connect(_calls, KvTransport.Unary);
        var queue = new KvWorkQueue(client, "versions");
        var options = new KvLockOptions { TimeToLive = Hour };
        await queue.EnqueueAsync("first");
        await queue.EnqueueAsync("second");
        await (await queue.TakeAsync(options)).CompleteAsync([KvOperation.Put("queue/versions/done", "1")]);
        Assert.Equal([false],
            _calls.Of<Protocol.V1.TransactionRequest>().Select(call => call.Request.AcrossRanges).Distinct());
        var job = await queue.TakeAsync(options);
        KvOperation[] anywhere = [KvOperation.Put("a", "1"), KvOperation.Put("u", "1")];
        await Assert.ThrowsAsync<KvNotColocatedException>(() => job.CompleteAsync(anywhere));
        _calls.ClusterVersion = null;
        await job.CompleteAsync(anywhere);
        await Assert.ThrowsAsync<KvFencedException>(() => job.CompleteAsync([KvOperation.Put("a", "2")]));
        Assert.Equal("a=1 queue/versions/done=1 queue/versions/sequence=2 u=1", await StoredAsync());
    }
}
