using System.Text;
using KvStore.Node.Indexes;
using KvStore.Node.Tests.IndexedWrites;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.Indexes.AccountQueries;

namespace KvStore.Node.Tests.Indexes;

/// <summary>Queries give the same results whether the entries and records lie in one group or in several.</summary>
public sealed class QueryTests
{
    private static IndexedCluster Start(bool isApart)
    {
        var cluster = new IndexedCluster(seed: 3, isApart);
        if (isApart) cluster.SplitRecords("3");
        cluster.Write("1", User("Zoe", "bug", "ui"));
        cluster.Write("2", User("ann", "ui"));
        cluster.Write("3", User("mia", "api", "ux"));
        cluster.Write("4", User("max"));
        cluster.Write("5", "{}");
        Assert.All(["email", "tag"], name => Assert.Equal(IndexState.Ready, cluster.AwaitBuild(name).State));
        return cluster;
    }

    private static IndexQuery Where(string index, IndexFilter filter) => new(Named(index), filter);

    private static PendingWrite Pending(string key, string? value = null) => value is null
        ? new(new KeySpan(Encoding.UTF8.GetBytes($"acct/{key}")))
        : new(new KeySpan(Encoding.UTF8.GetBytes($"acct/{key}")), Encoding.UTF8.GetBytes(value));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Pages_of_any_size_return_each_selected_record_once_and_write_no_log_entry(bool isApart)
    {
        using var cluster = Start(isApart);
        var (max, mia) = (QueryValue.Literal("MAX"), QueryValue.Json("\"mia\""));
        (IndexQuery Query, string Ascending, string Descending)[] cases =
        [
            (By("email"), "2 4 3 1", "1 3 4 2"), (By("email", "ZOE"), "1", "1"), (By("email", "zo"), "", ""),
            (By("email", new string('z', 5000)), "", ""),
            (Where("email", new([]) { StartsWith = "M" }), "4 3", "3 4"),
            (Where("email", new([]) { Lower = new(max), Upper = new(mia) }), "4 3", "3 4"),
            (Where("email", new([]) { Lower = new(max, IsExclusive: true) }), "3 1", "1 3"),
            (Where("email", new([]) { Upper = new(mia, IsExclusive: true) }), "2 4", "4 2"),
            (Where("email", new([]) { Lower = new(mia), Upper = new(max) }), "", ""),
            (By("tag", "ui"), "1 2", "2 1"), (By("tag"), "3 1 2", "3 2 1"),
        ];
        cluster.AssertExact();

        // The quorum rounds of the queries take time, in which the setup's transactions would be cleaned up.
        cluster.World.RunFor(TimeSpan.FromSeconds(2));
        var before = LogEnds();

        foreach (var (query, ascending, descending) in cases)
        {
            foreach (var paged in (IndexQuery[])[query, query with { Limit = 1 }, query with { BytesMax = 1 }])
            {
                Assert.Equal(ascending, cluster.QueryAll(paged));
                Assert.Equal(descending, cluster.QueryAll(paged with { Order = ScanOrder.Descending }));
            }
            Assert.Equal(ascending.Count(char.IsDigit), cluster.Count(query).Count);
        }

        Assert.Equal(before, LogEnds());

        List<Raft.LogIndex> LogEnds() =>
            [.. cluster.Caller().Status().Replicas.Skip(1).Select(replica => replica.Last)];
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_page_never_shows_half_of_a_transaction(bool isApart)
    {
        using var cluster = Start(isApart);
        var (seen, isReading) = (new HashSet<string>(), true);
        var writer = PassOnAsync();

        for (var i = 0; i < (isApart ? 4 : 30); i++)
        {
            var (bug, all) = (cluster.Query(By("tag", "bug")), cluster.Query(By("email")));
            seen.Add(Assert.Single(bug.Records).Key.ToStringUtf8());
            seen.Add(Assert.Single(all.Records, record => record.Value.Span.IndexOf("bug"u8) >= 0).Key.ToStringUtf8());
            Assert.Single(cluster.Query(By("email", "zoe")).Records);
            Assert.Equal(1, cluster.Count(By("tag", "bug")).Count);
            cluster.World.RunFor(cluster.World.Random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(5)));
        }

        isReading = false;
        cluster.World.Run(writer);
        Assert.Equal(["acct/1", "acct/4"], seen.Order());
        Assert.Equal(isApart, cluster.Caller().ConsistentReads.LockedReads > 0);

        async Task PassOnAsync()
        {
            for (var round = 0; isReading; round++)
            {
                var (from, to) = round % 2 == 0 ? ("acct/1", "acct/4") : ("acct/4", "acct/1");
                var exchange = Txn.Of(Txn.Put(from, User("max")), Txn.Put(to, User("zoe", "bug")));
                exchange.AcrossRanges = true;
                (await cluster.SendAsync(from, Txn.Command(exchange))).Response();
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_conditions_of_a_result_fail_when_it_changes(bool isApart)
    {
        using var cluster = Start(isApart);
        var (ui, missing) = (By("tag", "ui") with { Transaction = [] }, By("email", "ned") with { Transaction = [] });
        var (page, first, count) = (cluster.Query(ui), cluster.Query(ui with { Limit = 1 }), cluster.Count(ui));
        var lookup = cluster.Query(missing);
        cluster.Write("3", User("mia", "other"));
        Assert.All([page, first, count, lookup], result => Assert.True(cluster.Holds(result)));

        cluster.Write("2", User("anna", "ui"));
        Assert.Equal([false, true, true], new[] { page, first, count }.Select(cluster.Holds));

        page = cluster.Query(ui);
        cluster.Write("6", User("ned", "ui"));
        Assert.Equal([false, true, false, false], new[] { page, first, count, lookup }.Select(cluster.Holds));
    }

    [Fact]
    public void A_query_in_a_transaction_sees_its_buffered_writes()
    {
        using var cluster = Start(isApart: true);
        PendingWrite[] writes =
        [
            Pending("9", User("lost")), new(KeySpan.Interval("acct/4"u8.ToArray(), default)), Pending("2"),
            Pending("1", User("old")), Pending("1", User("bea", "ui")), Pending("7", User("zed", "ui")),
            Pending("8", "not JSON"),
        ];
        var all = By("email") with { Transaction = writes };

        Assert.Equal("1 3 7", KeysOf(cluster.Query(all)));
        Assert.Equal("7 3 1", cluster.QueryAll(all with { Limit = 1, Order = ScanOrder.Descending }));
        Assert.Equal(3, cluster.Count(all).Count);
        Assert.Equal("", cluster.QueryAll(By("email", "zoe") with { Transaction = writes }));
        Assert.Equal("7", cluster.QueryAll(By("email", "zed") with { Transaction = writes }));
    }

    [Fact]
    public void A_page_of_large_records_ends_at_its_size()
    {
        using var cluster = Start(isApart: true);
        var padding = new string(' ', 400_000);
        foreach (var key in (string[])["1", "2", "3", "4"]) cluster.Write(key, User($"u{key}") + padding);

        Assert.InRange(cluster.Query(By("email")).Records.Count, 1, 3);
        Assert.Equal("1 2 3 4", cluster.QueryAll(By("email")));
    }

    [Fact]
    public void A_page_ends_after_many_skipped_entries_and_needs_few_reads_for_them()
    {
        using var cluster = Start(isApart: false);
        foreach (var key in (string[])["6", "7"])
            cluster.Write(key, User($"u{key}", Enumerable.Range(0, 900).Select(i => $"a{i}")));
        var query = By("tag") with { Limit = 1, Transaction = [Pending("6"), Pending("7")] };

        var page = cluster.Query(query);

        Assert.Empty(page.Records);
        Assert.InRange(page.Conditions.Count, 1, 20);
        Assert.Equal("3 1 2", cluster.QueryAll(query with { Position = page.Next }));
    }

    [Fact]
    public void A_page_has_at_most_1000_records_and_follows_at_most_1000_interval_deletions()
    {
        using var cluster = Start(isApart: false);
        var puts = Enumerable.Range(0, 1001).Select(i => Pending($"n{i}", User($"n{i}")));
        var deletion = new PendingWrite(KeySpan.Interval("acct/4"u8.ToArray(), default));
        var query = By("email") with { Limit = int.MaxValue };

        var page = cluster.Query(query with { Transaction = [.. Enumerable.Repeat(deletion, 1000), .. puts] });
        var refused = Assert.Throws<NodeException>(
            () => cluster.Query(query with { Transaction = [.. Enumerable.Repeat(deletion, 1001)] }));

        Assert.Equal((1000, false), (page.Records.Count, page.Next.IsEmpty));
        Assert.Equal(NodeErrorCode.InvalidArgument, refused.Error.Code);
        Assert.Contains("1000 intervals", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_filter_that_does_not_fit_the_fields_is_refused()
    {
        var index = Index("age", new IndexField { Pointer = "/age", Type = IndexFieldType.Integer });
        var one = QueryValue.Literal("1");
        (IndexFilter Filter, string Cause)[] cases =
        [
            (new([QueryValue.Json("\"1\"")]), "'/age' has the type integer"), (new([QueryValue.Json("null")]), "null"),
            (new([]) { Upper = new(QueryValue.Literal("1.5")) }, "1.5"), (new([]) { StartsWith = "1" }, "text field"),
            (new([one]) { Lower = new(one) }, "2 fields"), (new([]) { Lower = new(one), StartsWith = "" }, "both"),
        ];
        foreach (var (filter, cause) in cases)
        {
            var error = Assert.Throws<NodeException>(() => EntrySelection.Of(index, filter)).Error;
            Assert.Equal(NodeErrorCode.InvalidArgument, error.Code);
            Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        }
    }
}
