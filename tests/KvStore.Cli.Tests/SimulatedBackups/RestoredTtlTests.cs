using KvStore.Client;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

public sealed class RestoredTtlTests
{
    [Fact]
    public void A_point_in_time_restore_gives_each_key_the_ttl_that_it_had_at_the_recovery_point()
    {
        using var scene = new BackupScene(1);
        var expiries = new Dictionary<string, DateTimeOffset>();
        Put("in the full backup", seconds: 100);
        scene.Save(4);
        Put("in the log", seconds: 50);
        Put("expired before it was saved", seconds: 4);
        var point = scene.Second + 2;
        scene.Pass(6);
        scene.Save(3);

        using var world = scene.NewCluster();
        var target = new SimulatedCluster(world, scene.Life);
        Done(scene.RestoreAsync(target, point));
        var restored = target.Entries("default").FindAll(entry => expiries.ContainsKey(entry.KeyText));
        Assert.Equal(expiries.Keys.Order(), restored.Select(entry => entry.KeyText));
        foreach (var entry in restored)
        {
            var expected = expiries[entry.KeyText] - DateTimeOffset.FromUnixTimeSeconds(point);
            Assert.Equal(expected.TotalSeconds, Assert.NotNull(entry.TimeToLive).TotalSeconds, tolerance: 0.5);
        }

        void Put(string key, int seconds)
        {
            var ttl = TimeSpan.FromSeconds(seconds);
            Done(scene.Cluster.PutAsync("default", key, "1", new KvWriteOptions { TimeToLive = ttl }, default));
            expiries[key] = scene.World.WallClock + ttl;
        }
    }
}
