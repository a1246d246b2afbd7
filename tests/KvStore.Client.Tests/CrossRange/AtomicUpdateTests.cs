using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;
using TransactionRequest = KvStore.Protocol.V1.TransactionRequest;

namespace KvStore.Client.Tests.CrossRange;

public sealed class AtomicUpdateTests(SingleNode node) : CrossRangeTest(node)
{
    private const string First = "00000000000000000001", Second = "00000000000000000002";
    private readonly RecordedCalls _calls = new();

    public static TheoryData<KvTransport> Transports => new() { KvTransport.Session, KvTransport.Unary };

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Each_update_works_in_a_prefix_view(KvTransport transport)
    {
        await using var root = Connect(_calls, transport);
        var client = root.WithPrefix("a/");
        var added = await client.UpdateAsync("n", KvUpdate.Increment(9));
        Assert.Equal(new KvUpdateResult("n", "9", 9, Changed: true) { Revision = added.Revision }, added);
        Assert.Equal(added with { Changed = false }, await client.UpdateAsync("n", KvUpdate.KeepMinimum(10)));
        Assert.Equal(10, (await client.UpdateAsync("n", KvUpdate.KeepMaximum(10))).Number);
        var appended = await client.UpdateAsync("s", KvUpdate.NumberedPut("e/", "x", "y"));
        Assert.Equal(($"e/{Second}", 2), (appended.Key.ToString(), appended.Number));
        await client.UpdateAsync("d", KvUpdate.JsonMergePatch("""{"a":1.0}"""));
        await client.UpdateAsync("d", KvUpdate.JsonPatch("""[{"op":"move","from":"/a","path":"/b"}]"""));
        Assert.Equal($$"""a/d={"b":1.0} a/e/{{First}}=x a/e/{{Second}}=y a/n=10 a/s=2""", await StoredAsync());
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task A_refusal_has_its_reason_and_changes_nothing(KvTransport transport)
    {
        await using var client = Connect(_calls, transport);
        await StoreAsync("3", "h", $"o{First}");
        await StoreAsync("text", "u");
        (string Key, KvUpdate Update, KvErrorReason Reason)[] cases =
        [
            ("h", KvUpdate.Increment(-4, minimum: 0), KvErrorReason.OutOfBounds),
            ("h", KvUpdate.Increment(long.MaxValue), KvErrorReason.Overflow),
            ("u", KvUpdate.KeepMaximum(1), KvErrorReason.NotAnInteger),
            ("u", KvUpdate.NumberedPut("h", "v"), KvErrorReason.NotAnInteger),
            ("v", KvUpdate.NumberedPut("o", "v"), KvErrorReason.AlreadyExists),
            ("u", KvUpdate.JsonMergePatch("{}"), KvErrorReason.NotJson),
            ("h", KvUpdate.JsonPatch("{}"), KvErrorReason.InvalidPatch),
            ("h", KvUpdate.JsonPatch("""[{"op":"test","path":"","value":4}]"""), KvErrorReason.PatchTestFailed),
        ];
        foreach (var (key, update, reason) in cases)
        {
            var refusal = await Assert.ThrowsAnyAsync<KvException>(async () => await client.Transaction()
                .Then(KvOperation.Put("a", "1"), KvOperation.Update(key, update)).CommitAsync());
            Assert.Equal((reason, KvOutcome.NotApplied), (refusal.Reason, refusal.Outcome));
            Assert.Equal(reason == KvErrorReason.InvalidPatch, refusal is KvInvalidArgumentException);
            Assert.Equal(reason == KvErrorReason.OutOfBounds ? 3 : null,
                (refusal as KvPreconditionFailedException)?.CurrentValue);
        }
        Assert.Equal($"h=3 o{First}=3 u=text", await StoredAsync());
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Integer_conditions_select_the_branch(KvTransport transport)
    {
        await using var client = Connect(_calls, transport);
        await StoreAsync("9", "a/stock");
        await StoreAsync("text", "a/text");
        var result = await client.Transaction().When(KvCompare.IntegerValue("a/stock").AtLeast(10))
            .Then(KvOperation.Increment("a/text"))
            .Else(KvOperation.Increment("a/stock", -1), KvOperation.Get("a/stock")).CommitAsync();
        Assert.Equal((false, 8, "8"), (result.Succeeded, result.Update(0).Number, result.Get(1).Entry?.ValueText));
        Assert.True(await HoldsAsync(KvCompare.IntegerValue("a/stock").LessThan(10)));
        Assert.True(await HoldsAsync(KvCompare.IntegerValue("a/missing").EqualTo(0)));
        Assert.False(await HoldsAsync(KvCompare.IntegerValue("a/text").NotEqualTo(0)));

        async Task<bool> HoldsAsync(KvCompare compare) =>
            (await client.Transaction().When(compare).CommitAsync()).Succeeded;
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task An_update_keeps_the_lease_and_the_TTL_and_obeys_a_fence(KvTransport transport)
    {
        await using var client = Connect(_calls, transport);
        var held = await Client.Locks.AcquireAsync("updates", new KvLockOptions { TimeToLive = Hour });
        var lease = await Client.Leases.GrantUnattendedAsync(Hour);
        await StoreAsync("1", "a/plain");
        await client.UpdateAsync("a/leased", KvUpdate.Increment(), new() { Lease = lease });
        await client.UpdateAsync("a/set", KvUpdate.Increment(), new() { TimeToLive = 5 * Hour });
        foreach (var hours in new[] { 2, 9 })
        {
            foreach (var key in new[] { "a/leased", "a/new", "a/plain", "a/set" })
                await client.UpdateAsync(key, KvUpdate.Increment().WithInitialTimeToLive(hours * Hour),
                    new() { Fence = held.Fence });
        }
        var entries = await Client.ScanAsync("a/").ToListAsync();
        Assert.Equal([0.0, 2, 0, 5], entries.Select(entry => Math.Round(entry.TimeToLive?.TotalHours ?? 0)));
        Assert.Equal(lease, entries[0].Lease);
        await held.DisposeAsync();
        await using var successor = await Client.Locks.AcquireAsync(held.Name);
        await Assert.ThrowsAsync<KvFencedException>(
            async () => await client.UpdateAsync("a/new", KvUpdate.Increment(), new() { Fence = held.Fence }));
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Concurrent_transactions_neither_oversell_nor_leave_gaps_nor_conflict(KvTransport transport)
    {
        await using var client = Connect(_calls, transport);
        await StoreAsync("5", "h/stock");
        var errors = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Record.ExceptionAsync(() =>
            client.RunAsync(async tx =>
            {
                await tx.UpdateAsync("h/stock", KvUpdate.Increment(-1, minimum: 0));
                await tx.UpdateAsync("u/last", KvUpdate.NumberedPut("a/", "order"));
                await tx.UpdateAsync("u/last", KvUpdate.NumberedPut("a/", "invoice"));
            }, new KvRunOptions { MaxAttempts = 1 }))));
        Assert.Equal([0L, 0L, 0L], errors.OfType<Exception>()
            .Select(error => Assert.IsType<KvPreconditionFailedException>(error).CurrentValue.GetValueOrDefault(-1)));
        var entries = Enumerable.Range(1, 10).Select(i => $"a/{i:D20}={(i % 2 == 1 ? "order" : "invoice")}");
        Assert.Equal($"{string.Join(' ', entries)} h/stock=0 u/last=10", await StoredAsync());
    }

    [Fact]
    public async Task A_body_reads_its_own_updates_and_cannot_overwrite_them_unseen()
    {
        await Client.PutAsync("a/n", "5", new KvWriteOptions { TimeToLive = Hour });
        await Client.WithPrefix("a/").RunAsync(async tx =>
        {
            await tx.UpdateAsync("n", KvUpdate.Increment(2));
            Assert.Throws<KvInvalidArgumentException>(() => tx.Put("n", "0"));
            await tx.UpdateAsync("n", KvUpdate.KeepMaximum(6));
            Assert.Equal("7", await tx.GetStringAsync("n"));
            tx.Put("p", "1");
            await Assert.ThrowsAsync<KvPreconditionFailedException>(
                async () => await tx.UpdateAsync("p", KvUpdate.Increment(maximum: 1)));
            await tx.UpdateAsync("s", KvUpdate.NumberedPut("e/", "x"));
            Assert.Equal($"e/{First}=x", await TextAsync(tx.ScanAsync(KvRange.Prefix("e/"))));
            await tx.UpdateAsync("s", KvUpdate.NumberedPut("e/", "y"));
        });
        Assert.Equal($"a/e/{First}=x a/e/{Second}=y a/n=7 a/p=1 a/s=2", await StoredAsync());
        Assert.NotNull((await Client.GetAsync("a/n"))?.TimeToLive);
    }

    [Fact]
    public async Task A_refused_update_fails_the_transaction_even_if_a_read_catches_the_refusal()
    {
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() => Client.RunAsync(async tx =>
        {
            await tx.UpdateAsync("h/stock", KvUpdate.Increment(-1, minimum: 0));
            tx.Put("u/order", "lamp");
            await Assert.ThrowsAsync<KvPreconditionFailedException>(async () => await tx.GetAsync("h/stock"));
        }));
        Assert.Equal("", await StoredAsync());
    }

    [Fact]
    public async Task Writes_of_numbered_keys_keep_the_order_of_the_body()
    {
        await using var root = Connect(_calls, KvTransport.Session);
        var (client, append) = (root.WithPrefix("a/"), KvUpdate.NumberedPut("e/", "1"));
        await StoreAsync("old", $"a/e/{First}");
        await client.RunAsync(async tx =>
        {
            tx.Delete(KvRange.Prefix("e/"));
            await tx.UpdateAsync("s", append);
        });
        await client.RunAsync(async tx =>
        {
            await tx.UpdateAsync("s", append);
            await tx.UpdateAsync($"e/{Second}", KvUpdate.Increment());
        });
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => client.RunAsync(AppendAndDeleteAsync));
        await client.RunAsync(async tx =>
        {
            await AppendAndDeleteAsync(tx);
            Assert.Equal("3", await tx.GetStringAsync("s"));
        });
        Assert.Equal($"a/e/{First}=1 a/e/{Second}=2 a/s=3", await StoredAsync());

        async Task AppendAndDeleteAsync(IKvTransactionContext tx)
        {
            await tx.UpdateAsync("s", append);
            tx.Delete($"e/{3:D20}");
        }
    }

    [Fact]
    public async Task A_body_that_reads_a_key_and_updates_it_takes_a_turn_after_a_conflict()
    {
        var turns = new TurnCalls();
        // The manual clock never advances, so the client keeps treating the key as contended.
        await using var client = new KvClient([Node.Endpoint], new KvClientOptions { Timeout = Patiently.Limit },
            address => new InterceptedChannel(address, turns)) { HotKeys = new HotKeys(new ManualTimeProvider()) };
        await client.RunAsync(async tx =>
        {
            await tx.GetAsync("a");
            await tx.UpdateAsync("a", KvUpdate.Increment());
            if (tx.Attempt == 1) await StoreAsync("5", "a");
        });
        Assert.Equal("a=6", await StoredAsync());
        Assert.True(turns.First.IsCompleted);
    }

    [Fact]
    public async Task An_update_is_one_call()
    {
        await using var client = Connect(_calls, KvTransport.Unary);
        await client.Transaction().Then(KvOperation.Nested([], [KvOperation.Increment("h")], [])).CommitAsync();
        await client.UpdateAsync("u", KvUpdate.NumberedPut("a", "x"));
        Assert.Equal(2, _calls.Of<TransactionRequest>().Count());
        Assert.Equal($"a{First}=x h=1 u=1", await StoredAsync());
    }
}
