using KvStore.Client.Locks;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>Tests the operations of a RunAsync body when there are no conflicts.</summary>
public sealed class RunTests(SingleNode node) : CrossRangeTest(node)
{
    /// <summary>The keys "a" and "a\0" are adjacent: no other key sorts between them.</summary>
    private static readonly string[] Keys = ["a", "a\0", "b/1", "g", "h", "m/1", "n", "o", "t", "u/1", "u/2"];

    [Fact]
    public async Task Random_bodies_read_and_commit_what_a_sorted_map_does()
    {
        var random = new Random(36);
        var model = new SortedDictionary<string, int>(StringComparer.Ordinal);
        for (var round = 0; round < 25; round++)
        {
            await Client.RunAsync(async tx =>
            {
                Assert.Equal(1, tx.Attempt);
                for (var step = 0; step < 12; step++) await StepAsync(tx, model, random);
            });
            Assert.Equal(Text(model), await StoredAsync());
        }
    }

    [Fact]
    public async Task Writes_are_invisible_until_the_commit_and_are_dropped_if_the_body_throws()
    {
        await Assert.ThrowsAsync<FormatException>(() => Client.RunAsync(async tx =>
        {
            tx.Put("a", "1");
            await tx.IncrementAsync("u");
            Assert.Equal("", await StoredAsync());
            throw new FormatException();
        }));
        Assert.Equal("", await StoredAsync());
        Assert.Equal(7, await Client.RunAsync(_ => Task.FromResult(7)));
    }

    [Fact]
    public async Task A_body_need_not_be_async_and_a_task_that_it_returns_is_never_dropped()
    {
        var token = CancellationToken.None;
        await Client.RunAsync(tx => tx.Put("a", "1"));
        await Client.WithPrefix("h/").RunAsync(tx => tx.Put("b", "2"), token);
        Assert.Equal(1, await Client.RunAsync(tx => tx.Attempt, new() { MaxAttempts = 1 }));
        Assert.Equal(1, await Client.RunAsync(tx => tx.Attempt, token));
        Assert.Equal(2, await Client.RunAsync(tx => tx.IncrementAsync("a")));
        await Client.RunAsync(tx => new ValueTask(PutLaterAsync(tx, "o")), token);
        await Client.RunAsync(async tx => await PutLaterAsync(tx, "u"), token);
        Assert.Equal(3, await Client.RunAsync(async tx => await tx.IncrementAsync("a"), token));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => Client.RunAsync(tx => tx.IncrementAsync("a"), token));
        Assert.Equal("a=3 h/b=2 o=2 u=2", await StoredAsync());

        static async Task PutLaterAsync(IKvTransactionContext tx, string key) =>
            tx.Put(key, (await tx.GetAsync("a"))!.Value.Value);
    }

    [Fact]
    public async Task The_body_may_reuse_its_buffers_and_make_concurrent_calls()
    {
        await Client.RunAsync(async tx =>
        {
            var buffer = "a"u8.ToArray();
            tx.Put(buffer, buffer);
            buffer[0] = (byte)'u';
            tx.Put(buffer, buffer);
            await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => tx.IncrementAsync("h").AsTask()));
            Assert.Equal(["10", null, "a"], (await tx.GetAsync(["h", "o", "a"])).Select(entry => entry?.ValueText));
        });
        Assert.Equal("a=a h=10 u=u", await StoredAsync());
    }

    [Fact]
    public async Task Keys_of_the_maximum_length_can_bound_scans_and_deleted_intervals()
    {
        var key = new string('h', 4096);
        await StoreAsync("1", "a", key, "u");
        await Client.RunAsync(async tx =>
        {
            Assert.Single(await tx.ScanAsync("h", new KvScanOptions { Limit = 1 }).ToListAsync());
            Assert.Equal("u=1", await TextAsync(tx.ScanAsync(KvRange.From($"{key}\0"))));
            tx.Delete(KvRange.All);
            tx.Put(key, "2");
        });
        Assert.Equal($"{key}=2", await StoredAsync());
    }

    [Fact]
    public async Task A_lease_holds_keys_in_all_groups()
    {
        var leased = new KvWriteOptions { Lease = await Client.Leases.GrantUnattendedAsync(Hour) };
        await Client.RunAsync(async tx =>
        {
            foreach (var key in (string[])["a", "h", "o", "u"]) tx.Put(key, "1", leased);
            Assert.Equal(leased.Lease, (await tx.GetAsync("u"))?.Lease);
        });
        Assert.Equal(4, await Client.ScanAsync(KvRange.All).CountAsync(entry => entry.Lease == leased.Lease));
        await Client.Leases.RevokeAsync(leased.Lease);
        await Patiently.UntilAsync(async () => await StoredAsync() == "", "the leased keys are deleted");
    }

    [Fact]
    public async Task TTLs_are_set_and_kept_as_if_the_writes_ran_one_after_another()
    {
        var keep = new KvWriteOptions { KeepTimeToLive = true };
        foreach (var key in (string[])["a", "h", "o", "u"])
            await Client.PutAsync(key, "1", new KvWriteOptions { TimeToLive = Hour });
        await Client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a", 1, keep);
            await tx.IncrementAsync("a", 1, keep);
            tx.Delete("h");
            tx.Put("h", "2", keep);
            tx.Put("o", "2", new KvWriteOptions { TimeToLive = 5 * Hour });
            tx.Put("o", "3", keep with { TimeToLive = 9 * Hour });
            tx.Put("u", "2");
            tx.Put("z", "1", new KvWriteOptions { TimeToLive = TimeSpan.FromMilliseconds(1) });
        });
        await Patiently.UntilAsync(async () => await Client.GetAsync("z") is null, "the key has expired");
        Assert.Equal([1, 0, 5, 0], (await Client.ScanAsync(KvRange.All).ToListAsync())
            .Select(entry => (int)Math.Ceiling(entry.TimeToLive?.TotalHours ?? 0)));
    }

    [Fact]
    public async Task A_fenced_transaction_cannot_commit_once_the_lock_has_been_acquired_again()
    {
        var held = await Client.Locks.AcquireAsync("run", new KvLockOptions { TimeToLive = Hour });
        var fenced = new KvRunOptions { Fence = held.Fence };
        await Client.RunAsync(IncrementBothAsync, fenced);
        await Assert.ThrowsAsync<KvFencedException>(() => Client.RunAsync(async tx =>
        {
            await IncrementBothAsync(tx);
            await held.DisposeAsync();
            await using var successor = await Client.Locks.AcquireAsync(held.Name);
        }, fenced));
        Assert.Equal("a=1 u=1", await StoredAsync());

        static Task IncrementBothAsync(IKvTransactionContext tx) =>
            Task.WhenAll(tx.IncrementAsync("a").AsTask(), tx.IncrementAsync("u").AsTask());
    }

    [Fact]
    public async Task A_transaction_cannot_be_used_after_its_body_has_returned()
    {
        var (tx, scan) = await Client.RunAsync(async open =>
        {
            await open.GetAsync("a");
            return (open, open.ScanAsync(KvRange.All));
        });
        Assert.Throws<InvalidOperationException>(() => tx.Put("a", "1"));
        Assert.Throws<InvalidOperationException>(() => tx.Delete("a"));
        Assert.Throws<InvalidOperationException>(() => tx.Delete(KvRange.All));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await tx.IncrementAsync("a"));
        await Assert.ThrowsAsync<InvalidOperationException>(() => tx.CountAsync(KvRange.All));
        await Assert.ThrowsAsync<InvalidOperationException>(() => TextAsync(scan));
        var late = await Assert.ThrowsAsync<InvalidOperationException>(async () => await tx.GetAsync("a"));
        Assert.Contains("after its body had returned", late.Message, StringComparison.Ordinal);
        Assert.Equal("", await StoredAsync());
    }

    [Fact]
    public async Task Invalid_writes_are_refused_with_nothing_applied()
    {
        Action<IKvTransactionContext>[] bodies =
        [
            tx => tx.Put("", "1"),
            tx => tx.Put("u", "1", new KvWriteOptions { Fence = new KvFence("lock", 1) }),
            tx => tx.Put("u", "1", new KvWriteOptions { Lease = new KvLeaseId(1), TimeToLive = Hour }),
            tx => tx.Put("u", "1", new KvWriteOptions { TimeToLive = TimeSpan.Zero }),
            tx => tx.Put("u", new byte[2 << 20]),
            tx => Array.ForEach(["b", "h", "o", "u"], key => tx.Put(key, new byte[1 << 20])),
        ];
        foreach (var body in bodies)
        {
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.RunAsync(async tx =>
            {
                await tx.IncrementAsync("a");
                body(tx);
            }));
        }
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => Client.RunAsync(_ => Task.CompletedTask, new KvRunOptions { MaxAttempts = 0 }));
        Assert.Equal("", await StoredAsync());
    }

    [Theory]
    [InlineData("")]
    [InlineData("+1")]
    [InlineData("1 ")]
    [InlineData("one")]
    [InlineData("9223372036854775807")]
    public async Task An_increment_refuses_the_same_values_as_outside_a_transaction(string value)
    {
        await Client.PutAsync("a", value);
        await Assert.ThrowsAsync<KvPreconditionFailedException>(async () => await Client.IncrementAsync("a"));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => Client.RunAsync(async tx => await tx.IncrementAsync("a")));
        foreach (var other in (string[])["a/1", "u"])
        {
            await Assert.ThrowsAsync<KvPreconditionFailedException>(() => Client.RunAsync(async tx =>
            {
                await tx.AddAsync(other);
                await tx.AddAsync("a");
            }));
        }
        Assert.Equal($"a={value}", await StoredAsync());
    }

    private static async Task StepAsync(IKvTransactionContext tx, SortedDictionary<string, int> model, Random random)
    {
        var key = Keys[random.Next(Keys.Length)];
        var (start, end) = (Bound(), Bound());
        var within = model.Where(entry => string.CompareOrdinal(entry.Key, start) >= 0
            && (end == "" || string.CompareOrdinal(entry.Key, end) < 0)).ToList();
        switch (random.Next(12))
        {
            case 0:
                model[key] = model.GetValueOrDefault(key) + 3;
                await tx.AddAsync(key, 3);
                break;
            case < 3:
                tx.Put(key, $"{model[key] = random.Next(100)}");
                break;
            case < 5:
                Assert.Equal(model[key] = model.GetValueOrDefault(key) - 2, await tx.IncrementAsync(key, -2));
                break;
            case 5:
                model.Remove(key);
                tx.Delete(key);
                break;
            case 6:
                within.ForEach(entry => model.Remove(entry.Key));
                tx.Delete(start.Length + end.Length == 0 ? KvRange.All : new KvRange(start, end));
                break;
            case 7:
                Assert.Equal(model.TryGetValue(key, out var value) ? $"{value}" : null, await tx.GetStringAsync(key));
                break;
            case 8:
                Assert.Equal(within.Count, await tx.CountAsync(new KvRange(start, end)));
                break;
            default:
                var options = new KvScanOptions
                {
                    Limit = random.Next(4), PageSize = random.Next(3), Order = (KvScanOrder)random.Next(2),
                };
                if (options.Order == KvScanOrder.Descending) within.Reverse();
                Assert.Equal(Text(options.Limit > 0 ? within.Take((int)options.Limit) : within),
                    await TextAsync(tx.ScanAsync(new KvRange(start, end), options)));
                break;
        }

        string Bound() => random.Next(3) == 0 ? "" : Keys[random.Next(Keys.Length)];
    }

    private static string Text(IEnumerable<KeyValuePair<string, int>> entries) =>
        string.Join(' ', entries.Select(entry => $"{entry.Key}={entry.Value}"));
}
