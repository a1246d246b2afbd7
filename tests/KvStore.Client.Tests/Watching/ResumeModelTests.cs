namespace KvStore.Client.Tests.Watching;

/// <summary>The SDK's watch against a model of a cluster whose ranges split, merge and move.</summary>
public sealed class ResumeModelTests
{
    [Fact]
    public Task No_token_is_ahead_of_an_undelivered_event_or_behind_a_delivered_one() =>
        Parallel.ForAsync(0, 100, new ParallelOptions { MaxDegreeOfParallelism = 25 }, async (seed, _) =>
        {
            var failure = await Record.ExceptionAsync(() => RunAsync(new Random(seed)));
            Assert.True(failure is null, $"seed {seed}: {failure}");
        });

    [Fact]
    public async Task A_split_while_another_range_is_still_opening_does_not_advance_the_first_token()
    {
        await using var watch = new CheckedWatch(new());
        var (cluster, random) = (watch.Cluster, new Random(0));
        cluster.Split('e');
        await watch.OpenAsync();
        cluster.Serve('a', random);
        cluster.Write("d");
        cluster.Serve('a', random);
        cluster.Split('c');
        cluster.Serve('a', random);
        await watch.UntilCoveredAsync();

        await watch.RunUntilAsync(() => watch.Token is not null, "the watch is established");

        Assert.All(watch.Token!.Positions.Entries, position => Assert.Equal(1UL, position.Revision));
    }

    [Fact]
    public async Task A_slow_consumer_receives_the_bookmark_of_every_range()
    {
        await using var watch = new CheckedWatch(new());
        watch.Cluster.Split('d');
        await watch.OpenAsync();
        await watch.CatchUpAsync();
        for (var i = 0; i < 3; i++)
        {
            watch.Cluster.Write("a");
            watch.Cluster.Serve('a', new Random(0));
        }
        watch.Cluster.Skip('d');

        watch.Cluster.ServeAll();

        await Patiently.UntilAsync(async () => await watch.TakeAsync() && watch.IsCaughtUp, "both ranges reported");
    }

    [Fact]
    public async Task An_established_watch_outlasts_the_timeout_after_a_split()
    {
        await using var watch = new CheckedWatch(new());
        await watch.OpenAsync();
        await watch.CatchUpAsync();
        watch.Cluster.Split('d');
        watch.Cluster.ServeAll();
        await watch.UntilCoveredAsync();

        watch.Advance(TimeSpan.FromHours(2));
        watch.Cluster.Interrupt('d');

        watch.Cluster.Write("d");
        await watch.CatchUpAsync();
    }

    [Fact]
    public async Task A_watch_with_an_outage_limit_outlasts_moves_and_fails_when_a_range_stays_unavailable()
    {
        await using var watch = new CheckedWatch(new() { OutageMax = TimeSpan.FromSeconds(10) });
        await watch.OpenAsync();
        await watch.CatchUpAsync();
        for (var moves = 0; moves < 5; moves++)
        {
            watch.Cluster.Move('a');
            watch.Cluster.ServeAll();
            await watch.UntilCoveredAsync();
            watch.Cluster.ServeAll();
            watch.Advance(TimeSpan.FromSeconds(4));
        }

        await Assert.ThrowsAsync<KvUnavailableException>(() => Patiently.UntilAsync(async () =>
        {
            watch.Cluster.Interrupt('a');
            watch.Advance(TimeSpan.FromSeconds(1));
            await watch.TakeAsync();
            return false;
        }, "the watch fails"));
    }

    private static async Task RunAsync(Random random)
    {
        await using var watch = new CheckedWatch(new() { BufferBytes = random.Next(4) == 0 ? 1 : 1 << 20 });
        var cluster = watch.Cluster;
        cluster.Split(Key());
        await watch.OpenAsync();
        for (var step = 0; step < 80; step++)
        {
            switch (random.Next(25))
            {
                case < 6: cluster.Write($"{Key()}{Key()}"); break;
                case < 16: cluster.Serve(Key(), random); break;
                case < 19: await watch.TakeAsync(); break;
                case < 21: cluster.Split(Key()); break;
                case 21: cluster.Move(Key()); break;
                case 22: cluster.Interrupt(Key()); break;
                case 23 when watch.Token is not null: await watch.OpenAsync(); break;
                case 24 when watch.Token is not null:
                    // A merge discards the history, so only a watch that has caught up can continue.
                    await watch.CatchUpAsync();
                    cluster.Merge(Key());
                    break;
            }
            await watch.UntilCoveredAsync();
        }

        await watch.CatchUpAsync();
        await watch.RunUntilAsync(() =>
        {
            watch.Advance(TimeSpan.FromMilliseconds(100));
            return cluster.WatchCount == cluster.RangeCount
                && watch.Token!.Positions.Entries.Count == cluster.RangeCount;
        }, "the watch has one part and one position per range");

        char Key() => ModelCluster.Keys[random.Next(ModelCluster.Keys.Length)];
    }
}
