using System.Collections.Concurrent;
using KvStore.Client;
using Samples;

namespace KvStore.Samples.Tests;

/// <summary>Each sample keeps its invariant while a node is killed.</summary>
public sealed class InvariantTests(FailingCluster cluster) : IClassFixture<FailingCluster>
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task The_books_balance_and_no_payment_is_made_twice()
    {
        const long deposit = 1_000_000;
        var ledger = new Ledger(cluster.Client);
        await ledger.PayAsync("deposit", new Payment(Ledger.Bank, "ann", deposit));
        var paid = new ConcurrentBag<int>();
        var steps = await cluster.RunWhileLeaderIsKilledAsync("accounts/", async step =>
        {
            // Two concurrent steps request each payment.
            if (await ledger.PayAsync($"order-{step / 2}", new Payment("ann", "zoe", 1)) == PaymentResult.Paid)
                paid.Add(step / 2);
            Assert.True(await ledger.AuditAsync());
        });
        Assert.Equal(Enumerable.Range(0, (steps + 1) / 2), paid.Order());
        Assert.Equal(paid.Count, await ledger.BalanceAsync("zoe"));
        Assert.Equal(deposit - paid.Count, await ledger.BalanceAsync("ann"));
    }

    [Fact]
    public async Task No_seat_is_sold_twice()
    {
        var office = new BoxOffice(cluster.Client);
        var sales = new ConcurrentBag<(string Seat, string Customer)>();
        await cluster.RunWhileLeaderIsKilledAsync("holds/", async step =>
        {
            var (seat, customer) = ($"seat-{step / 4}", $"customer-{step}");
            // Half of the holds expire at about the time of the purchase. Customers without a hold try to buy as well.
            await office.HoldAsync(seat, customer, TimeSpan.FromMilliseconds(step / 4 % 2 == 0 ? 5 : 3_600_000));
            if (await office.BuyAsync(seat, customer)) sales.Add((seat, customer));
        });
        Assert.NotEmpty(sales);
        Assert.Distinct(sales.Select(sale => sale.Seat));
        foreach (var (seat, customer) in sales) Assert.Equal(customer, await office.OwnerAsync(seat));
    }

    [Fact]
    public async Task The_top_list_agrees_with_the_scores()
    {
        var board = new Leaderboard(cluster.Client);
        var steps = await cluster.RunWhileLeaderIsKilledAsync("scores/", async step =>
        {
            await board.AddPointsAsync($"player-{step % 3}", step);
            var snapshot = await cluster.Client.SnapshotAsync();
            var scores = await snapshot.ScanAsync<long>("scores/")
                .Select(entry => new Standing(entry.Key.ToString()["scores/".Length..], entry.Value)).ToListAsync();
            Assert.Equal(scores.OrderByDescending(standing => standing.Score),
                await snapshot.ScanAsync(KvKey.Of("leaders").Range)
                    .Select(entry => Leaderboard.ParseIndexKey(entry.Key)).ToListAsync());
        });
        var expected = Enumerable.Range(0, steps).GroupBy(step => step % 3)
            .Select(points => new Standing($"player-{points.Key}", points.Sum(step => (long)step)));
        Assert.Equal(expected.OrderByDescending(standing => standing.Score).Take(2), await board.TopAsync(2));
    }

    [Fact]
    public async Task A_check_after_a_revocation_never_says_yes()
    {
        var graph = new PermissionGraph(cluster.Client);
        await cluster.RunWhileLeaderIsKilledAsync("memberships/", async step =>
        {
            var (user, team, document) = ($"user-{step}", $"team-{step}", $"document-{step}");
            await graph.JoinAsync(user, team);
            await graph.JoinAsync(team, "staff");
            await graph.GrantAsync("staff", "read", document);
            Assert.True(await graph.CheckAsync(user, "read", document));

            // The user leaves the team before the write permission is granted, so the concurrent check must never allow
            // the write.
            var concurrent = graph.CheckAsync(user, "write", document);
            await graph.LeaveAsync(user, team);
            await graph.GrantAsync("staff", "write", document);
            Assert.False(await concurrent);
            Assert.False(await graph.CheckAsync(user, "read", document));

            await graph.RevokeAsync("staff", "read", document);
            Assert.False(await graph.CheckAsync(team, "read", document));
        });
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_file_is_visible_whole_or_not_at_all()
    {
        const int fileBytes = 350;
        var files = new FileStore(cluster.Client, chunkBytes: 100);
        await cluster.RunWhileLeaderIsKilledAsync("chunks/", async step =>
        {
            var content = new MemoryStream([.. Enumerable.Repeat((byte)step, fileBytes)]);
            await files.WriteAsync("shared", content);
            var copy = new MemoryStream();
            Assert.True(await files.ReadAsync("shared", copy));
            Assert.Equal(fileBytes, copy.Length);
            Assert.Single(copy.ToArray().Distinct());
        });

        await Assert.ThrowsAsync<EndOfStreamException>(() => files.WriteAsync("broken", new BrokenStream()));
        Assert.False(await files.ReadAsync("broken", Stream.Null));
        await files.RemoveAbandonedUploadsAsync(DateTimeOffset.MaxValue);
        Assert.Equal(4, await cluster.Client.CountAsync(KvKey.Of("chunks").Range));
    }

    private sealed class BrokenStream() : MemoryStream(new byte[1000])
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            Position < 200 ? base.ReadAsync(buffer, cancellationToken) : throw new EndOfStreamException();
    }
}
