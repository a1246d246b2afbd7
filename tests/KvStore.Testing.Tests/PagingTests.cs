using System.Buffers.Text;
using System.Security.Cryptography;
using KvStore.Client;

namespace KvStore.Testing.Tests;

public sealed class PagingTests(OneNode node) : IClassFixture<OneNode>
{
    private static readonly KvScanOptions Descending = new() { Order = KvScanOrder.Descending };

    private KvClient Client => node.Cluster.Client;

    [Theory]
    [InlineData(KvScanOrder.Ascending)]
    [InlineData(KvScanOrder.Descending)]
    public async Task AnotherClientContinuesAfterASplitAndAMove(KvScanOrder order)
    {
        var (prefix, options) = ($"moving{order}-", new KvScanOptions { Order = order });
        int[] numbers = [0, 1, 2, 3, 4, 5];
        foreach (var number in numbers) await Client.PutAsync($"{prefix}{number}/", number);

        var first = await Client.ScanPageAsync<int>(prefix, 2, null, options);
        await Client.Cluster.SplitRangeAsync($"{prefix}3/");
        var map = await Client.Cluster.MapAsync();
        var range = map.Ranges.Single(range => range.Keys.Start == $"{prefix}3/");
        await Client.Cluster.MoveRangeAsync(range.Id, map.Groups.First(g => g.Id != 0 && g.Id != range.Group).Id);
        var other = node.Cluster.CreateClient();
        var second = await other.ScanPageAsync<int>(prefix, 2, first.NextCursor, options);
        var third = await other.RunAsync(tx => tx.ScanPageAsync<int>(prefix, 2, second.NextCursor, options));

        Assert.Matches("^[A-Za-z0-9_-]+$", first.NextCursor);
        Assert.Equal(order == KvScanOrder.Ascending ? numbers : Enumerable.Reverse(numbers),
            first.Items.Concat(second.Items).Concat(third.Items).Select(entry => entry.Value));
        Assert.Null(third.NextCursor);
    }

    [Fact]
    public async Task PagesFollowKeysOfTheMaximumLength()
    {
        string[] keys = [.. "ab".Select(letter => "long/".PadRight(4096, letter))];
        foreach (var key in keys) await Client.PutAsync(key, "");

        var cursor = (await Client.ScanPageAsync("long/", 1, "")).NextCursor;

        Assert.Equal(keys[1], (await Client.ScanPageAsync("long/", 1, cursor)).Items.Single().KeyText);
        Assert.Equal(keys[1], (await Client.RunAsync(tx => tx.ScanPageAsync("long/", 1, cursor))).Items[0].KeyText);
    }

    [Fact]
    public async Task CursorsOfOtherQueriesAndEditedCursorsAreRefused()
    {
        foreach (var key in new[] { "a/1", "b/1", "b/2", "c/1" }) await Client.PutAsync(key, "");
        var cursor = (await Client.ScanPageAsync("b/", 1)).NextCursor!;
        Assert.Equal(Forge([.. "b/1"u8, 0]), cursor);

        foreach (var edited in new[] { cursor[..^1], cursor + "A", "%", "AQ", Forge("a/"u8), Forge("c/"u8) })
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.ScanPageAsync("b/", 1, edited));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.ScanPageAsync("b", 1, cursor));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.ScanPageAsync("b/", 1, cursor, Descending));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.ScanPageAsync("b/", 0));
    }

    /// <summary>Returns a cursor with a correct checksum for an ascending scan of the prefix <c>b/</c>.</summary>
    private static string Forge(ReadOnlySpan<byte> position)
    {
        byte[] hashed = [0, 2, 0, 0, 0, 2, 0, 0, 0, .. "b/b0"u8, .. position];
        return Base64Url.EncodeToString([1, .. position, .. SHA256.HashData(hashed)[..4]]);
    }
}
