using KvStore.Backup;
using KvStore.Backup.ChangeFeed;
using KvStore.Backup.Following;
using KvStore.Client;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A consumer of a change feed, which asserts that each event continues the version of its key.</summary>
internal sealed class FeedCopy(BackupScene scene, string keyspace = "default", string prefix = "")
{
    private readonly Dictionary<KvBytes, KvEntry> _entries = [];

    public KvChangeFeedOptions Options { get; set; } = new() { Keyspace = keyspace, Prefix = prefix };

    public KvChangeFeedPosition? Position => Options.ResumeFrom;

    public long Second => Position!.Time.ToUnixTimeSeconds();

    public List<KvEntry> Entries => [.. _entries.Values];

    /// <summary>The committed events.</summary>
    public List<KvChangeFeedEvent> Events { get; } = [];

    /// <summary>Runs a new process until it has caught up, and drops the events after its last checkpoint.</summary>
    public FeedCopy CatchUp()
    {
        Done(CatchUpAsync());
        return this;
    }

    public void AssertFails(KvBackupError error, string message)
    {
        var failure = Assert.Throws<KvBackupException>(CatchUp);

        Assert.Contains(message, failure.Message, StringComparison.Ordinal);
        Assert.Equal(error, failure.Error);
    }

    private async Task CatchUpAsync()
    {
        var (backup, pending) = (new FollowedBackup(scene.Storage, scene.UserKey), new List<KvChangeFeedEvent>());
        var expectsReset = Options is { ResumeFrom: null, From: null };
        await foreach (var batch in new ChangeFeedReader(backup, Options, scene, scene.Notices).ReadAsync(default))
        {
            Assert.Equal(expectsReset, batch.Reset);
            expectsReset = false;

            pending.AddRange(batch.Events);
            if (batch.Checkpoint is not { } checkpoint) continue;

            pending.ForEach(Apply);
            pending.Clear();
            Options = Options with { From = null, ResumeFrom = KvChangeFeedPosition.Parse(checkpoint.ToString()) };
        }

        Assert.Empty(pending);
    }

    private void Apply(KvChangeFeedEvent change)
    {
        var isKnown = _entries.Remove(change.Key, out var known);
        Assert.False(isKnown && change.Time is null, $"the stored state repeats {change.Key}");
        Events.Add(change);
        if (change.Kind == KvWatchEventKind.Delete) return;

        if (isKnown) Assert.Equal(known.Version + 1, change.Version);
        _entries[change.Key] = new KvEntry(change.Key, change.Value, 0, change.Revision, change.Version, change.Lease);
    }
}
