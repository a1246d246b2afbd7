using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>Tests the conditions under which RunAsync retries its body.</summary>
public sealed class ConflictTests(SingleNode node) : CrossRangeTest(node)
{
    [Theory]
    [InlineData("h", true)]
    [InlineData("missing", true)]
    [InlineData("a", false)]
    [InlineData("h2", false)]
    public async Task A_change_conflicts_only_with_a_body_that_read_the_key(string changed, bool conflicts)
    {
        await StoreAsync("1", "h");
        Assert.Equal(conflicts ? 2 : 1,
            await AttemptsAsync(tx => tx.GetAsync(["h", "missing"]), () => StoreAsync("2", changed)));
    }

    [Theory]
    [InlineData(KvScanOrder.Ascending, 0, "z", true)]
    [InlineData(KvScanOrder.Ascending, 0, "o", true)]
    [InlineData(KvScanOrder.Ascending, 0, "b", false)]
    [InlineData(KvScanOrder.Ascending, 2, "c", true)]
    [InlineData(KvScanOrder.Ascending, 2, "h2", true)]
    [InlineData(KvScanOrder.Ascending, 2, "h3", true)]
    [InlineData(KvScanOrder.Ascending, 2, "h4", false)]
    [InlineData(KvScanOrder.Descending, 0, "c", true)]
    [InlineData(KvScanOrder.Descending, 2, "h6", true)]
    [InlineData(KvScanOrder.Descending, 2, "h5", true)]
    [InlineData(KvScanOrder.Descending, 2, "h4", false)]
    public async Task A_scan_conflicts_with_phantoms_as_far_as_it_has_read(KvScanOrder order, int stopAfter,
        string changed, bool conflicts)
    {
        await StoreAsync("1", "h1", "h3", "h5", "u");
        foreach (var pageSize in (int[])[0, 1])
        {
            var options = new KvScanOptions { Order = order, PageSize = pageSize };
            var existed = await Client.GetAsync(changed) is not null;
            Assert.Equal(conflicts ? 2 : 1, await AttemptsAsync(
                tx => TextAsync(tx.ScanAsync(KvRange.From("c"), options).Take(stopAfter == 0 ? 99 : stopAfter)),
                () => StoreAsync("2", changed)));
            if (!existed) await Client.DeleteAsync(changed);
        }
    }

    [Fact]
    public async Task A_count_conflicts_with_a_delete()
    {
        await StoreAsync("1", "h", "u");
        Assert.Equal(2, await AttemptsAsync(tx => tx.CountAsync(KvRange.All), () => Client.DeleteAsync("u").AsTask()));
    }

    [Theory]
    [InlineData("result")]
    [InlineData("exception")]
    [InlineData("refused write")]
    public async Task Nothing_that_follows_from_inconsistent_reads_reaches_the_caller(string reaction)
    {
        await StoreAsync("1", "a", "u");
        var seen = await Client.RunAsync(async tx =>
        {
            var a = await tx.GetStringAsync("a");
            if (tx.Attempt == 1) await StoreAsync("2", "a", "u");
            var u = await tx.GetStringAsync("u");
            if (a != u && reaction == "exception") throw new FormatException("The keys differ.");
            if (a != u && reaction == "refused write") tx.Put("h", new byte[2 << 20]);
            return (a, u, tx.Attempt);
        });
        Assert.Equal(("2", "2", 2), seen);
    }

    [Fact]
    public async Task The_last_conflict_is_reported_with_nothing_applied()
    {
        var conflict = await Assert.ThrowsAsync<KvConflictException>(() => Client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            await tx.GetAsync("u");
            await Client.IncrementAsync("u");
        }, new KvRunOptions { MaxAttempts = 3 }));
        Assert.Equal((true, KvOutcome.NotApplied), (conflict.IsTransient, conflict.Outcome));
        Assert.Equal("u=3", await StoredAsync());
    }

    [Theory]
    [InlineData("increment", 50, 4)]
    [InlineData("update", 1, 1)]
    [InlineData("swap", 1, 1)]
    [InlineData("interval", 1, 1)]
    [InlineData("nested", 1, 1)]
    public async Task A_body_that_changes_what_it_has_read_through_a_client_fails_soon(string write, int maxAttempts,
        int expected)
    {
        await StoreAsync("1", "a/n");
        var (client, attempts) = (Client.WithPrefix("a/"), 0);
        var conflict = await Assert.ThrowsAsync<KvConflictException>(() => client.RunAsync(async tx =>
        {
            attempts++;
            if (write == "update") await tx.CountAsync(KvRange.All);
            else await tx.GetAsync("n");
            await (write switch
            {
                "increment" => client.IncrementAsync("n").AsTask(),
                "update" => Client.UpdateAsync("a/n", KvUpdate.Increment()).AsTask(),
                "swap" => client.CompareAndSwapAsync("n", KvExpectation.Value("1"), "2").AsTask(),
                "interval" => client.DeleteAsync(KvRange.All),
                _ => (Task)client.RunAsync(inner => inner.AddAsync("n"), new() { ShareCommit = true }),
            });
        }, new KvRunOptions { MaxAttempts = maxAttempts }));
        Assert.Equal(expected, attempts);
        Assert.Matches("a/n.* through a client", conflict.Message);
    }

    [Fact]
    public async Task Neither_other_callers_nor_writes_before_the_read_are_blamed_on_the_body()
    {
        var conflict = await Assert.ThrowsAsync<KvConflictException>(() => Client.RunAsync(async tx =>
        {
            await Client.IncrementAsync("a");
            await tx.GetAsync("a");
            await Client.IncrementAsync("u");
            Task otherCaller;
            using (ExecutionContext.SuppressFlow()) otherCaller = Task.Run(() => StoreAsync("0", "a"));
            await otherCaller;
        }, new KvRunOptions { MaxAttempts = 3 }));
        Assert.Contains("conflicted with other writes", conflict.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Calls_through_a_client_that_change_nothing_that_was_read_are_not_blamed_on_the_body()
    {
        await StoreAsync("5", "a/n");
        var conflict = await Assert.ThrowsAsync<KvConflictException>(() => Client.RunAsync(async tx =>
        {
            await tx.GetAsync(["a/n", "a/missing", $"a/entry/{0:D20}", "u"]);
            await Client.CompareAndSwapAsync("a/n", KvExpectation.Absent, "0");
            await Client.CompareAndDeleteAsync("a/n", KvExpectation.Absent);
            await Client.DeleteAsync("a/missing");
            await Client.UpdateAsync("a/n", KvUpdate.KeepMaximum(1));
            await Client.UpdateAsync("a/last", KvUpdate.NumberedPut("a/entry/", "1"));
            await Client.Transaction().When(KvCompare.Exists("a/n")).Then(KvOperation.Delete("a/missing"))
                .Else(KvOperation.Put("a/n", "0")).CommitAsync();
            Task otherCaller;
            using (ExecutionContext.SuppressFlow()) otherCaller = Task.Run(() => StoreAsync("0", "u"));
            await otherCaller;
        }, new KvRunOptions { MaxAttempts = 1 }));
        Assert.Contains("conflicted with other writes", conflict.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cancellation_stops_the_retries()
    {
        using var cancel = new CancellationTokenSource();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            await Client.IncrementAsync("a", 10);
            if (tx.Attempt == 2) await cancel.CancelAsync();
        }, cancel.Token));
        Assert.Equal("a=20", await StoredAsync());
    }

    [Fact]
    public async Task After_three_conflicts_the_keys_are_reserved_and_the_commit_takes_them_over()
    {
        var calls = new RecordedCalls();
        await using var client = Connect(calls, KvTransport.Unary);
        await client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            tx.Put("u", "1");
            if (tx.Attempt <= 3) await Client.IncrementAsync("a", 10);
        });
        var (request, response) = Assert.Single(calls.Of<Protocol.V1.ReserveKeysRequest>());
        Assert.Equal(["a", "u"], request.Intervals.Select(interval => interval.Key.ToStringUtf8()));
        Assert.Equal(((Protocol.V1.ReserveKeysResponse)response).Reservation,
            calls.Of<Protocol.V1.TransactionRequest>().Last().Request.Reservation);
        Assert.Equal("a=31 u=1", await StoredAsync());
    }

    [Fact]
    public async Task Every_one_of_many_callers_on_a_hot_pair_of_keys_finishes()
    {
        await Task.WhenAll(Enumerable.Range(0, 64).Select(async caller =>
        {
            var (from, to) = caller % 2 == 0 ? ("a", "u") : ("u", "a");
            await Client.RunAsync(async tx =>
            {
                await tx.IncrementAsync(from, -caller);
                await tx.IncrementAsync(to, caller);
            });
            var entries = await (await Client.SnapshotAsync()).GetAsync(["a", "u"]);
            Assert.Equal(0, entries.Sum(entry => long.Parse(entry!.Value.ValueText, null)));
        }));
        Assert.Equal("a=32 u=-32", await StoredAsync());
        Assert.Equal(64UL, (await Client.GetAsync("u"))?.Version);
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_commit_whose_answer_is_lost_is_applied_once_and_the_body_is_not_repeated(KvTransport transport)
    {
        var loss = new LostAnswer();
        await using var client = Connect(loss, transport);
        // This write opens the client session, so the next answer after the body belongs to the commit.
        await client.PutAsync("a", "0");
        var attempts = await client.RunAsync(async tx =>
        {
            await tx.IncrementAsync("a");
            await tx.IncrementAsync("u");
            if (tx.Attempt == 1) loss.Arm();
            return tx.Attempt;
        });
        Assert.Equal((true, 1), (loss.HasHappened, attempts));
        Assert.Equal("a=1 u=1", await StoredAsync());
    }

    /// <summary>
    /// Runs a transaction that reads and then writes the key "a", and returns its number of attempts. The first attempt
    /// calls <paramref name="disturb"/> between the read and the write.
    /// </summary>
    private Task<int> AttemptsAsync(Func<IKvTransactionContext, Task> read, Func<Task> disturb) =>
        Client.RunAsync(async tx =>
        {
            await read(tx);
            if (tx.Attempt == 1) await disturb();
            tx.Put("a", "written");
            return tx.Attempt;
        });
}
