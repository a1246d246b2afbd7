using KvStore.Client;

namespace Samples;

public sealed record Standing(string Player, long Score);

/// <summary>Stores each player's score, and an index that sorts the players by score.</summary>
public sealed class Leaderboard(IKvClient client)
{
    /// <returns>The player's new score.</returns>
    public Task<long> AddPointsAsync(string player, long points) => client.RunAsync(async tx =>
    {
        var score = await tx.IncrementAsync($"scores/{player}", points);
        tx.Delete(IndexKey(player, score - points));
        tx.Put(IndexKey(player, score), "");
        return score;
    });

    /// <summary>Reads the best players. A scan within one prefix is one consistent state.</summary>
    public async Task<List<Standing>> TopAsync(int count) =>
        await client.ScanAsync(KvKey.Of("leaders").Range, new KvScanOptions { Limit = count })
            .Select(entry => ParseIndexKey(entry.Key)).ToListAsync();

    public static Standing ParseIndexKey(KvBytes key)
    {
        var tuple = KvKey.Parse(key);
        return new Standing(tuple[2].AsString(), -tuple[1].AsInt64());
    }

    // The score is negated, so the highest score comes first and equal scores sort by name.
    private static KvKey IndexKey(string player, long score) => KvKey.Of("leaders", -score, player);
}
