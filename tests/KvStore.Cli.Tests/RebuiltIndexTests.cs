using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Unique indexes of a real node after a restore.</summary>
public sealed class RebuiltIndexTests : IDisposable
{
    private const string Ann = """{"email":"ann","city":"Rome"}""", Bob = """{"email":"bob","city":"Rome"}""";

    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-rebuilt-").FullName;

    public void Dispose() => Directory.Delete(_backups, recursive: true);

    [Fact]
    public async Task A_restore_reports_its_indexes_and_enforces_those_that_the_source_enforced()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        var client = cluster.Client;
        await client.PutAsync("user/1", Ann);
        await client.PutAsync("user/2", Bob);
        await client.Indexes.CreateAsync(Unique("user/", "email"));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => client.Indexes.CreateAsync(Unique("user/", "city")));
        using var store = new KvBackupStore(_backups);
        await store.CreateBackupAsync(client);

        var run = await CliRun.OfAsync(["restore", _backups, "--prefix", "user/", "--as", "copy/", "--timeout", "1m"],
            cluster.Endpoints[0]);
        Assert.Equal((0, "2\n"), (run.ExitCode, run.Output));
        Assert.Matches("(?s)'email' on 'copy/' in keyspace 'default' is ready.*'city'.* could not be built", run.Error);
        Assert.Equal(KvErrorReason.UniqueViolation, await RefusalAsync("copy/3", Ann));
        await client.PutAsync("copy/3", """{"email":"cy","city":"Rome"}""");

        // A restored prefix has its unique index before it has all records.
        var states = new List<KvIndexState>();
        await store.RestoreAsync(client, new()
        {
            Prefix = new("user/") { TargetPrefix = "early/" },
            Progress = new Application(
                async () => states.Add((await client.Indexes.DescribeAsync("early/", "email")).State)),
        });
        Assert.Equal(KvIndexState.Ready, states[0]);

        // The name of the unique index is taken, so the restored records would accept duplicates.
        await client.Indexes.CreateAsync(new KvIndexDefinition("taken/", "email", new KvIndexField("/city")));
        var conflict = await Assert.ThrowsAsync<KvBackupException>(
            () => store.RestoreAsync(client, new() { Prefix = new("user/") { TargetPrefix = "taken/" } }));
        Assert.Equal(KvBackupError.Conflict, conflict.Error);
        Assert.Equal(2, await client.CountAsync(KvRange.Prefix("taken/")));

        // An application writes a duplicate before a killed restore has closed the cluster, so the build fails.
        await using var target = await KvTestCluster.StartAsync();
        client = target.Client;
        await BeginRestoreAsync(client);
        await client.PutAsync("user/3", Ann);
        await store.RestoreAsync(client);
        Assert.Equal(KvIndexState.Failed, (await client.Indexes.DescribeAsync("user/", "email")).State);
        Assert.Equal(KvErrorReason.IndexNotReady, await RefusalAsync("user/4", Bob));
        await client.DeleteAsync("user/3");
        await client.Indexes.CreateAsync(Unique("user/", "email"));
        Assert.Equal(KvErrorReason.UniqueViolation, await RefusalAsync("user/4", Bob));

        async Task<KvErrorReason> RefusalAsync(string key, string value) =>
            (await Assert.ThrowsAsync<KvPreconditionFailedException>(
                () => client.PutAsync(key, value).AsTask())).Reason;
    }

    private static KvIndexDefinition Unique(string prefix, string field) =>
        new(prefix, field, new KvIndexField($"/{field}")) { IsUnique = true };

    private async Task BeginRestoreAsync(IKvClient client)
    {
        var target = RestoreTarget.WholeCluster with { SkipsExpired = true };
        var notices = new Notices(static _ => { }, static warning => Assert.Fail(warning));
        var now = DateTimeOffset.UtcNow;

        using var storage = new DirectoryStorage(_backups);
        var source = await RestoreSourceSelector.SelectAsync(storage, target, null, null, now, notices, default);
        await new RestoreMarker(new ConnectedCluster(client), target, notices) { Started = now }
            .BeginAsync(source, default);
    }

    private sealed class Application(Func<Task> call) : IProgress<KvBackupProgress>
    {
        public void Report(KvBackupProgress value) => Task.Run(call).Wait();
    }
}
