using System.Collections.Concurrent;
using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests transactions that queue in the client for their turn on the contended ("hot") key "a". The queue's clock is
/// stopped, so the key stays hot and no timeout closes a shared commit (<c>KvRunOptions.ShareCommit</c>). The tests
/// count commits by reading a key's version.
/// </summary>
public sealed class HotKeyTests(SingleNode node) : CrossRangeTest(node)
{
    private static readonly string[] Keys = ["a/1", "a/2", "h", "u"];
    private static readonly KvRunOptions Shared = new() { ShareCommit = true };
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData("a/1")]
    [InlineData("u")]
    public async Task Bodies_that_read_values_run_once_in_order_of_arrival_and_share_a_commit(string second)
    {
        await using var client = await ConnectHotAsync();
        var runs = Queue(client, () => Enumerable.Range(0, 64).Select(_ => client.RunAsync(
            async tx => (await tx.IncrementAsync("a"), await tx.IncrementAsync(second), tx.Attempt), Shared))
            .ToList());
        Assert.Equal(Enumerable.Range(1, 64).Select(n => (n + 1L, (long)n, 1)), await Task.WhenAll(runs));
        Assert.Equal(("64", 1UL), await StateAsync(second));
    }

    [Fact]
    public async Task Blind_increments_share_a_commit()
    {
        await using var client = await ConnectHotAsync();
        await Task.WhenAll(Queue(client, () => Enumerable.Range(0, 64).Select(n => client.RunAsync(async tx =>
        {
            await tx.AddAsync("u", n % 2 == 0 ? 3 : -1);
            await tx.AddAsync("a");
        }, Shared)).ToList()));
        Assert.Equal(("64", 1UL), await StateAsync("u"));
        Assert.Equal("a=65 u=64", await StoredAsync());
    }

    [Fact]
    public async Task A_blind_increment_neither_reads_nor_conflicts()
    {
        var calls = new RecordedCalls();
        await using var client = Connect(calls, KvTransport.Unary);
        Assert.Equal(1, await client.WithPrefix("a/").RunAsync(async tx =>
        {
            await tx.AddAsync("1", 5);
            await tx.AddAsync("2", -5);
            if (tx.Attempt == 1) await Client.IncrementAsync("a/1", 10);
            return tx.Attempt;
        }, new KvRunOptions { MaxAttempts = 2 }));
        Assert.Empty(calls.Of<Protocol.V1.GetRequest>());
        Assert.Equal("a/1=15 a/2=-5", await StoredAsync());
    }

    [Fact]
    public async Task A_body_that_reads_an_entry_runs_once_and_sees_stored_revisions()
    {
        await using var client = await ConnectHotAsync();
        var runs = Queue(client, () => Enumerable.Range(0, 5).Select(_ => client.RunAsync(async tx =>
        {
            var entry = (await tx.GetAsync("a"))!.Value;
            tx.Put("a", "1");
            return (entry.Version, tx.Attempt);
        }, Shared)).ToList());
        Assert.Equal(Enumerable.Range(3, 5).Select(version => ((ulong)version, 1)), await Task.WhenAll(runs));
    }

    [Fact]
    public async Task A_transaction_shares_no_commit_unless_it_asks_to()
    {
        await using var client = await ConnectHotAsync();
        await Task.WhenAll(Queue(client, () => Enumerable.Range(0, 3).Select(n => client.RunAsync(
            IncrementBothAsync, n == 1 ? null : Shared)).ToList()));
        Assert.Equal(("3", 3UL), await StateAsync("u"));
    }

    [Fact]
    public async Task By_default_bodies_run_once_and_every_transaction_has_its_own_commit()
    {
        await using var client = await ConnectHotAsync();
        var runs = Queue(client, () => Enumerable.Range(0, 8).Select(_ => client.RunAsync(async tx =>
        {
            await tx.AddAsync("u");
            return (await tx.IncrementAsync("a"), tx.Attempt);
        })).ToList());
        Assert.Equal(Enumerable.Range(2, 8).Select(n => ((long)n, 1)), await Task.WhenAll(runs));
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => client.RunAsync(async tx => await tx.AddAsync("u"))));
        Assert.Equal(("16", 16UL), await StateAsync("u"));
    }

    [Fact]
    public async Task Waiting_readers_stop_taking_turns_when_the_key_has_cooled()
    {
        await using var client = await ConnectHotAsync();
        var lastHasRead = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await Task.WhenAll(Queue(client, () => Enumerable.Range(1, 4).Select(n => client.RunAsync(async tx =>
        {
            Assert.Equal("1", await tx.GetStringAsync("a"));
            if (n <= 2) _time.AdvanceTo(TimeSpan.FromMilliseconds(600 * n));
            else if (n == 3) await lastHasRead.Task;
            else lastHasRead.TrySetResult();
        })).ToList())).WaitAsync(Patiently.Limit);
    }

    [Theory]
    [InlineData("exception", typeof(FormatException))]
    [InlineData("lease", typeof(KvLeaseNotFoundException))]
    [InlineData("number", typeof(KvPreconditionFailedException))]
    [InlineData("fence", typeof(KvFencedException))]
    public async Task The_failure_of_one_transaction_does_not_affect_the_others(string cause, Type exception)
    {
        await StoreAsync("text", "h");
        var lease = await Client.Leases.GrantUnattendedAsync(Hour);
        await Client.Leases.RevokeAsync(lease);
        var held = await Client.Locks.AcquireAsync("hot", new KvLockOptions { TimeToLive = Hour });
        await held.DisposeAsync();
        await using var client = await ConnectHotAsync();
        var runs = Queue<Task[]>(client, () =>
        [
            client.RunAsync(IncrementBothAsync, Shared),
            client.RunAsync(async tx =>
            {
                await IncrementBothAsync(tx);
                if (cause == "exception") throw new FormatException();
                if (cause == "lease") tx.Put("u", "2", new KvWriteOptions { Lease = lease });
                if (cause == "number") await tx.AddAsync("h");
            }, Shared with { Fence = cause == "fence" ? held.Fence : null }),
            client.RunAsync(IncrementBothAsync, Shared),
        ]);
        await Assert.ThrowsAsync(exception, () => runs[1]);
        await Task.WhenAll(runs[0], runs[2]);
        Assert.Equal("a=3 h=text u=2", await StoredAsync());
    }

    [Fact]
    public async Task A_write_of_another_client_repeats_all_members_in_their_order()
    {
        await using var client = await ConnectHotAsync();
        var runs = Queue(client, () => Enumerable.Range(0, 3).Select(n => client.RunAsync(async tx =>
        {
            var sum = await tx.IncrementAsync("a");
            if ((n, tx.Attempt) == (2, 1)) await Client.IncrementAsync("a", 100);
            return (sum, tx.Attempt);
        }, Shared)).ToList());
        Assert.Equal([(102, 2), (103, 2), (104, 2)], await Task.WhenAll(runs));
    }

    [Fact]
    public async Task A_shared_commit_whose_answer_is_lost_is_applied_once()
    {
        var loss = new LostAnswer();
        await using var client = Connect(loss, KvTransport.Unary);
        await client.RunAsync(async tx => await tx.AddAsync("a", 0));
        loss.Arm();
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => client.RunAsync(async tx =>
        {
            Assert.Equal(1, tx.Attempt);
            await tx.AddAsync("a");
            await tx.AddAsync("u");
        }, Shared)));
        Assert.Equal((true, "a=8 u=8"), (loss.HasHappened, await StoredAsync()));
    }

    [Fact]
    public async Task A_transaction_that_is_cancelled_while_it_waits_writes_nothing()
    {
        await using var client = await ConnectHotAsync();
        using var cancel = new CancellationTokenSource();
        var runs = Queue(client, () =>
        {
            Task[] started =
            [
                client.RunAsync(IncrementBothAsync, Shared, cancel.Token),
                client.RunAsync(async tx => await tx.AddAsync("a", 100), Shared, cancel.Token),
                client.RunAsync(IncrementBothAsync, Shared),
            ];
            cancel.Cancel();
            return started;
        });
        foreach (var run in runs[..2]) await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
        await runs[2];
        Assert.Equal("a=2 u=1", await StoredAsync());
    }

    [Fact]
    public async Task A_body_that_waits_for_a_later_transaction_loses_its_turn_and_its_uncommitted_reads()
    {
        await using var client = await ConnectHotAsync();
        var (holdsTurn, proceed) = (new TaskCompletionSource(), new TaskCompletionSource());
        var (stalled, later) = Queue(client, () => (client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            if (holdsTurn.TrySetResult()) await proceed.Task;
        }, Shared), client.RunAsync(IncrementBothAsync, Shared)));
        await holdsTurn.Task;
        _time.AdvanceTo(TimeSpan.FromSeconds(1));
        await later;
        await Patiently.UntilAsync(async () => await StoredAsync() == "a=2 u=1", "the first member has committed");
        proceed.SetResult();
        await stalled;
        Assert.Equal("a=3 u=1", await StoredAsync());
    }

    [Fact]
    public async Task The_timeout_limits_the_wait_for_a_turn()
    {
        await using var client = await ConnectHotAsync();
        var options = Shared with { Timeout = TimeSpan.FromMilliseconds(200) };
        var proceed = new TaskCompletionSource();
        var holder = client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            await proceed.Task;
        });
        Task[] waiters =
            [client.RunAsync(IncrementBothAsync, options), client.RunAsync(tx => tx.AddAsync("a").AsTask(), options)];
        var patient = client.RunAsync(IncrementBothAsync);
        _time.AdvanceTo(options.Timeout.Value);
        foreach (var waiter in waiters)
            Assert.Equal(KvOutcome.NotApplied, (await Assert.ThrowsAsync<KvTimeoutException>(() => waiter)).Outcome);
        proceed.SetResult();
        await Task.WhenAll(holder, patient);
        Assert.Equal("a=2 u=1", await StoredAsync());
    }

    [Fact]
    public async Task Appends_in_transactions_share_a_commit_and_keep_their_expected_versions()
    {
        await using var client = ConnectWithStillClock();
        var (stream, other) = (new KvEventStream(client, "s"), new KvEventStream(Client, "s"));
        // The first attempt conflicts, so the second attempt takes the turn on the hot key. The other appends start
        // during that attempt and queue behind it.
        List<Task<long>> appends = [];
        await client.RunAsync(async tx =>
        {
            await stream.AppendAsync(tx, ["2"]);
            if (tx.Attempt == 1) await other.AppendAsync(["1"]);
            else
                appends.AddRange(Enumerable.Range(3, 32).Select(
                    n => client.RunAsync(own => stream.AppendAsync(own, [$"{n}"], Math.Min(n - 1, 32)), Shared)));
        }, Shared);
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() => appends[^1]);
        Assert.Equal(Enumerable.Range(3, 31).Select(n => (long)n), await Task.WhenAll(appends[..^1]));
        Assert.Equal(("33", 2UL), await StateAsync("stream/s/version"));
        Assert.Equal(33, await other.ReadAsync().CountAsync(each => each.Data == $"{each.Version}"));
    }

    /// <summary>
    /// Each transaction takes a sequence number from the key "a" at a random step. Replaying the transactions on a
    /// model in the order of these numbers must give the same results.
    /// </summary>
    [Fact]
    public async Task Random_concurrent_bodies_see_what_they_would_see_one_after_another()
    {
        await using var first = await ConnectHotAsync();
        await using var second = ConnectWithStillClock();
        var committed = new ConcurrentDictionary<long, List<(int Kind, string Key, string? Seen)>>();
        await Task.WhenAll(Enumerable.Range(0, 12).Select(async caller =>
        {
            var random = new Random(caller);
            for (var i = 0; i < 8; i++)
            {
                var steps = Enumerable.Range(0, 3).Select(_ => (random.Next(8), Keys[random.Next(4)])).ToList();
                steps.Insert(random.Next(2), (-1, "a"));
                var seen = await (caller < 9 ? first : second).RunAsync(async tx =>
                {
                    List<(int Kind, string Key, string? Seen)> results = [];
                    foreach (var (kind, key) in steps) results.Add((kind, key, await StepAsync(tx, kind, key)));
                    return results;
                }, caller % 4 == 3 ? null : Shared);
                Assert.True(committed.TryAdd(long.Parse(seen.Find(step => step.Kind < 0).Seen!, null), seen));
            }
        }));
        var model = new SortedDictionary<string, long>(StringComparer.Ordinal);
        foreach (var (kind, key, seen) in committed.OrderBy(each => each.Key).SelectMany(each => each.Value))
            Assert.Equal(Step(model, kind, key), seen);
        Assert.Equal(Text(model), await StoredAsync());
    }

    private static async Task<string?> StepAsync(IKvTransactionContext tx, int kind, string key)
    {
        if (kind is 2 or 3) await tx.AddAsync(key, 10);
        if (kind == 4) tx.Put(key, "7");
        if (kind == 5) tx.Delete(key);
        return kind switch
        {
            <= 0 => $"{await tx.IncrementAsync(key)}",
            1 => await tx.GetStringAsync(key),
            6 => (await tx.GetAsync(key))?.ValueText,
            7 => await TextAsync(tx.ScanAsync("a/")),
            _ => null,
        };
    }

    private static string? Step(SortedDictionary<string, long> model, int kind, string key)
    {
        if (kind is 2 or 3) model[key] = model.GetValueOrDefault(key) + 10;
        if (kind == 4) model[key] = 7;
        if (kind == 5) model.Remove(key);
        return kind switch
        {
            <= 0 => $"{model[key] = model.GetValueOrDefault(key) + 1}",
            1 or 6 => model.TryGetValue(key, out var value) ? $"{value}" : null,
            7 => Text(model.Where(entry => entry.Key.StartsWith("a/", StringComparison.Ordinal))),
            _ => null,
        };
    }

    private static string Text(IEnumerable<KeyValuePair<string, long>> entries) =>
        string.Join(' ', entries.Select(entry => $"{entry.Key}={entry.Value}"));

    private static async Task IncrementBothAsync(IKvTransactionContext tx)
    {
        await tx.IncrementAsync("a");
        await tx.IncrementAsync("u");
    }

    /// <summary>
    /// Calls <c>start</c> while a transaction that increments "a" holds the turn on that key, so that the transactions
    /// started by <c>start</c> have to queue.
    /// </summary>
    private static T Queue<T>(KvClient client, Func<T> start)
    {
        var queued = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            await queued.Task;
        }, Shared);
        var started = start();
        queued.SetResult();
        return started;
    }

    private async Task<(string, ulong)> StateAsync(string key) =>
        await Client.GetAsync(key) is { } entry ? (entry.ValueText, entry.Version) : ("", 0);

    private KvClient ConnectWithStillClock() =>
        new([Node.Endpoint], new KvClientOptions { Timeout = Patiently.Limit }) { HotKeys = new HotKeys(_time) };

    /// <summary>
    /// Returns a client that treats "a" as a hot key, because it has had a conflict on it. The key then has the value 0
    /// and version 2.
    /// </summary>
    private async Task<KvClient> ConnectHotAsync()
    {
        var client = ConnectWithStillClock();
        await client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a", 0);
            if (tx.Attempt == 1) await StoreAsync("0", "a");
        });
        return client;
    }
}
