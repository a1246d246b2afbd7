using KvStore.Testing;
using Samples;

await using var node = await KvTestCluster.StartAsync();
var board = new Leaderboard(node.Client);

await Task.WhenAll(
    board.AddPointsAsync("ann", 90), board.AddPointsAsync("bob", 100), board.AddPointsAsync("eve", 5),
    board.AddPointsAsync("zoe", 40), board.AddPointsAsync("ann", 30));

foreach (var (player, score) in await board.TopAsync(3)) Console.WriteLine($"{player}: {score}");
