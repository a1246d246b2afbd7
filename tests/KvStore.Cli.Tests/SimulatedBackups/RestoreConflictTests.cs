using KvStore.Backup;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Clients write to a prefix with a unique index while it is being restored.</summary>
public sealed class RestoreConflictTests : IDisposable
{
    private const int Users = 12;

    private readonly BackupScene _scene = new(1);
    private readonly SteppedCluster _cluster;
    private readonly Dictionary<string, string> _expected = [];

    public RestoreConflictTests()
    {
        _cluster = _scene.NewCluster();
        _cluster.Call(client => client.Indexes.CreateAsync(
            new KvIndexDefinition("users/", "email", new KvIndexField("/email")) { IsUnique = true }));
        for (var user = 0; user < Users; user++) Put($"users/{user:D2}", $"{user}@x", version: 7);
        Done(_scene.CreateAsync(_cluster));
        _cluster.Call(async client => await client.DeleteAsync(KvRange.Prefix("users/")));
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _scene.Dispose();
    }

    [Scenario]
    public void A_restore_finishes_without_the_record_whose_unique_value_a_client_has_taken()
    {
        BeforeFirstLoad(() => Put("users/new", "4@x"));

        RestoreWithConflicts("'users/04' in keyspace 'default' is not restored");

        _expected.Remove("users/04");
        AssertContent();
        Assert.All(Entries.SkipLast(1), entry => Assert.Equal(7UL, entry.Version));
    }

    [Scenario]
    public void A_repeated_restore_keeps_the_writes_of_clients_and_reports_the_same_conflicts()
    {
        BeforeFirstLoad(() =>
        {
            Put("users/05", "created before its restore");
            Put("users/new", "8@x");
        });
        _cluster.AfterCreating = () =>
        {
            if (Entries.Exists(entry => entry.KeyText == "users/01")) throw new IOException("killed");
        };
        Assert.Throws<IOException>(Restore);
        _cluster.AfterCreating = null;
        Put("users/01", "changed after its restore");
        _scene.Told.Clear();

        RestoreWithConflicts("'users/05' in keyspace 'default' keeps the value", "'users/08'");

        _expected.Remove("users/08");
        AssertContent();
    }

    [Scenario]
    public void A_restore_keeps_a_key_that_a_client_creates_just_before_its_write()
    {
        BeforeFirstLoad(() => Put("users/06", "client@x", version: 7));

        RestoreWithConflicts("'users/06' in keyspace 'default' keeps the value");

        AssertContent();
        Assert.All(Entries, entry => Assert.Equal(7UL, entry.Version));
    }

    [Scenario]
    public void A_transaction_reads_the_version_that_it_sets_and_refuses_one_beyond_the_limit()
    {
        var put = KvOperation.Put("other", "1");

        var result = Commit(put.WithVersion(40), KvOperation.Get("other"));

        Assert.Equal(40UL, Assert.IsType<KvGetResult>(result.Results[1]).Entry?.Version);
        Assert.Throws<KvInvalidArgumentException>(
            () => Commit(KvOperation.Nested([], [put.WithVersion(ulong.MaxValue)], [])));

        KvTransactionResult Commit(params KvOperation[] operations) => _cluster.Connection.Run(
            () => _cluster.Connection.Client.Transaction().Then(operations).CommitAsync().AsTask());
    }

    private List<KvEntry> Entries =>
        _cluster.Connection.Run(() => _cluster.Connection.Client.ScanAsync("users/").ToListAsync().AsTask());

    private void Put(string key, string email, ulong version = 0)
    {
        var value = _expected[key] = $$"""{"email":"{{email}}"}""";
        _cluster.Call(async client => await client.PutAsync(key, value, new KvWriteOptions { Version = version }));
    }

    private void BeforeFirstLoad(Action write) => _cluster.BeforeLoading = () =>
    {
        _cluster.BeforeLoading = null;
        write();
    };

    private void Restore() =>
        Done(new Restorer(_cluster, new RestoreTarget("default", "users/", "default", "users/"), _scene, _scene.Notices)
            .RunAsync(_scene.Source(at: null), null, default));

    private void RestoreWithConflicts(params string[] warnings)
    {
        var error = Assert.Throws<KvBackupException>(Restore);
        Assert.Equal(KvBackupError.Conflict, error.Error);
        Assert.Contains($"{warnings.Length} of its {Users} keys", error.Message, StringComparison.Ordinal);
        Assert.Equal(warnings.Length, _scene.Told.Count);
        Assert.All(warnings.Zip(_scene.Told),
            pair => Assert.Contains(pair.First, pair.Second, StringComparison.Ordinal));
        Assert.Empty(_cluster.Entries("system"));
    }

    private void AssertContent() =>
        Assert.Equal(_expected, Entries.ToDictionary(entry => entry.KeyText, entry => entry.ValueText));
}
