using KvStore.Client;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Keys with deadlines in a standby and in a change feed.</summary>
public sealed class DeadlineFollowerTests
{
    [Scenario]
    public void A_promotion_does_not_extend_a_deadline()
    {
        using var scene = new StandbyScene();
        scene.Follow(3);
        var ttl = TimeSpan.FromSeconds(scene.Source.Random.Between(20, 30));
        scene.Source.Cluster.Call(async client =>
        {
            await client.PutAsync("token/own", "", ttl);
            await client.PutAsync("token/ttl", "", new KvWriteOptions { TimeToLive = ttl });
        });
        scene.Follow(4);
        Assert.NotNull(scene.Find("token/own"));

        scene.Source.Pass(ttl.TotalSeconds);
        scene.World.RunFor(ttl + TimeSpan.FromSeconds(10));
        scene.Promote(backup: null);
        scene.World.RunFor(TimeSpan.FromSeconds(2));

        Assert.Null(scene.Find("token/own"));
        Assert.Null(scene.Find("token/ttl"));
    }

    [Scenario]
    public void The_change_feed_gives_the_cause_of_each_deletion()
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        var copy = new FeedCopy(scene, prefix: "s/").CatchUp();
        scene.Cluster.Call(async client =>
        {
            var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromSeconds(2));
            await client.PutAsync("s/leased", "", new KvWriteOptions { Lease = lease });
            await client.PutAsync("s/ttl", "", new KvWriteOptions { TimeToLive = TimeSpan.FromSeconds(2) });
            await client.PutAsync("s/deleted", "");
            await client.DeleteAsync("s/deleted");
        });
        scene.Save(8);

        var deletions = copy.CatchUp().Events.Where(change => change.Kind == KvWatchEventKind.Delete);

        Assert.Equal(["s/deleted None", "s/leased LeaseEnded", "s/ttl Expired"],
            deletions.Select(change => $"{change.Key} {change.Cause}").Order(StringComparer.Ordinal));
    }
}
