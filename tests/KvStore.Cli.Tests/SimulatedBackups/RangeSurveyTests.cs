using KvStore.Backup.Clusters;

namespace KvStore.Cli.Tests.SimulatedBackups;

public sealed class RangeSurveyTests
{
    [Scenario]
    public void A_survey_counts_the_keys_without_reading_them()
    {
        using var scene = new BackupScene(1);
        foreach (var key in (string[])["a", "h", "z"])
            BackupScene.Done(scene.Cluster.PutAsync("default", key, "1", null, default));

        var map = BackupScene.Done(scene.Cluster.MapAsync(default));
        var survey = BackupScene.Done(
            RangeSurvey.TakeAsync(scene.Cluster, "", map.Ranges, new GroupOutages(map, static _ => true),
                new KeyspaceDrops(scene.Cluster, map), default));

        Assert.InRange(survey.Ranges.Values.Sum(part => part.RangeKeys), 3, long.MaxValue);
        Assert.Empty(survey.Ranges.Values.SelectMany(part => part.Entries));
    }
}
