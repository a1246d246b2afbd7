using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Backups of a real node whose keyspaces are created and dropped.</summary>
public sealed class KeyspaceBackupTests : IAsyncLifetime
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-keyspaces-").FullName;
    private KvTestCluster _source = null!;

    private KvClient Client => _source.Client;

    public async Task InitializeAsync() => _source = await KvTestCluster.StartAsync();

    public async Task DisposeAsync()
    {
        await _source.DisposeAsync();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    public async Task A_restore_creates_the_keyspaces_with_their_sharding_cuts_and_quotas()
    {
        await CreateAsync("orders", "full");
        await Client.Cluster.SplitRangeAsync("m", new KvSplitOptions { Keyspace = "orders" });
        await Client.Keyspaces.SetQuotaAsync("orders", 1);
        await Client.Keyspaces.CreateAsync("empty", new() { Sharding = KvSharding.Never, OwnLocks = false });
        await Client.Cluster.SpreadPrefixAsync("user/");
        await Client.Cluster.SplitRangeAsync("user/5");
        await CreateAsync("doomed", "gone");
        using var store = new KvBackupStore(_home);
        await using var admin = _source.CreateClient();
        await Client.PutAsync("a", "an earlier range, which reports progress");
        var drop = new FirstReport(() => Task.Run(() => admin.Keyspaces.DropAsync("doomed")).Wait());

        await store.CreateBackupAsync(Client, new() { Parallelism = 1, Progress = drop });
        await using var target = await KvTestCluster.StartAsync();
        await store.RestoreAsync(target.Client);

        Assert.Equal(await DescribeAsync(Client), await DescribeAsync(target.Client));
        Assert.Equal(["full=full"], await ReadAsync(target.Client, "orders"));
        var sharing = (await target.Client.Cluster.MapAsync()).Keyspaces.Where(each => !each.OwnLocks);
        Assert.Equal("empty", sharing.Single(each => each.Created is not null).Name);

        static async Task<List<string>> DescribeAsync(KvClient client)
        {
            var map = await client.Cluster.MapAsync();
            return
            [
                .. map.Keyspaces.Select(each =>
                    $"{each.Name} {each.Sharding} {each.QuotaBytes} {string.Join(',', each.SpreadPrefixes)}"),
                .. map.Ranges.Select(range => $"{range.Keyspace} {range.Keys.Start}"),
            ];
        }
    }

    [Fact]
    public async Task A_restore_spreads_only_the_prefixes_that_are_not_spread_yet()
    {
        await using var target = await KvTestCluster.StartAsync();
        await target.Client.Cluster.SpreadPrefixAsync("a/");
        await Client.Cluster.SpreadPrefixAsync("a/");
        await Client.Cluster.SpreadPrefixAsync("b/");
        using var store = new KvBackupStore(_home);
        await store.CreateBackupAsync(Client);
        var calls = new ConcurrentQueue<Activity>();
        using var restore = new Activity("restore").Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "KvStore.Client", ActivityStopped = calls.Enqueue,
            Sample = (ref call) =>
                call.Parent.TraceId == restore.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);

        await store.RestoreAsync(target.Client);

        Assert.Single(calls, call => call.OperationName == "range.spread");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task One_log_follows_creations_and_drops_and_restores_each_keyspace_of_a_name()
    {
        // Own locks would raise the format of every manifest.
        var sharing = new KvKeyspaceOptions { OwnLocks = false };
        using var store = new KvBackupStore(_home);
        await using var backupClient = _source.CreateClient();
        DateTimeOffset first = default, second = default, none = default;
        await CreateAsync("orders", "first", sharing);
        await WhileSavingAsync(async () =>
        {
            await Client.Keyspace("orders").PutAsync("logged", "logged");
            await Client.Keyspace("orders").Indexes.CreateAsync(new("json/", "logged", new KvIndexField("/id")));
            var created = await NextSecondAsync();
            await Patiently.UntilAsync(
                async () => (await store.ListRecoveryWindowsAsync()).Any(window => window.Until >= created),
                "the index is restorable");
            first = await NextSecondAsync();
            await Client.Keyspace("orders").Indexes.DropAsync("json/", "logged");
            await Client.Keyspaces.DropAsync("orders");
        });
        await CreateAsync("orders", "second", sharing);
        await Client.Cluster.SplitRangeAsync("t", new KvSplitOptions { Keyspace = "orders" });
        await Client.Keyspace("orders").PutAsync("x", "x");
        await WhileSavingAsync(async () =>
        {
            second = await NextSecondAsync();
            await Client.Keyspaces.DropAsync("orders");
            none = await NextSecondAsync();
            await Patiently.UntilAsync(
                async () => (await store.ListRecoveryWindowsAsync()).Any(window => window.Until >= none),
                "the drop is restorable");
        });

        await store.VerifyAsync();
        Assert.Single(await store.ListRecoveryWindowsAsync());
        var manifests = Directory.GetFiles(_home, "*.json", SearchOption.AllDirectories).Select(File.ReadAllText)
            .ToLookup(text => text.Contains("\"indexes\":", StringComparison.Ordinal));
        Assert.Equal(4, Assert.Single(manifests[true].Select(FormatOf).Distinct()));
        Assert.Equal(2, Assert.Single(manifests[false].Select(FormatOf).Distinct()));
        var whole = new KvRestorePrefix("") { Keyspace = "orders" };
        var refused = await Assert.ThrowsAsync<KvBackupException>(
            () => store.RestoreAsync(Client, new() { RecoveryPoint = none, Prefix = whole }));
        Assert.Contains("It was dropped", refused.Message, StringComparison.Ordinal);
        await store.RestoreAsync(Client, new() { RecoveryPoint = first, Prefix = whole });
        Assert.Equal(["first=first", "logged=logged"], await ReadAsync(Client, "orders"));
        Assert.Single(await Client.Keyspace("orders").Indexes.ListAsync());
        await using var target = await KvTestCluster.StartAsync();
        await store.RestoreAsync(target.Client, new() { RecoveryPoint = second });
        Assert.Equal(["second=second", "x=x"], await ReadAsync(target.Client, "orders"));

        async Task WhileSavingAsync(Func<Task> steps)
        {
            using var stop = new CancellationTokenSource();
            var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var saving = store.RunContinuousBackupAsync(backupClient,
                new() { Interval = TimeSpan.FromSeconds(0.25), OnRestorable = _ => restorable.TrySetResult() },
                stop.Token);
            await await Task.WhenAny(restorable.Task, saving).WaitAsync(Patiently.Limit);
            await await Task.WhenAny(steps(), saving);
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => saving);
        }
    }

    [Fact]
    public async Task A_restore_maintains_an_existing_index_and_declares_a_saved_one_under_the_new_prefix()
    {
        var email = new KvIndexField("/email") { IsLowercase = true };
        await Client.Indexes.CreateAsync(new KvIndexDefinition("app/users/", "email", email) { IsUnique = true });
        await Client.PutAsync("app/users/1", """{"email":"Ann"}""");
        using var store = new KvBackupStore(_home);
        await store.CreateBackupAsync(Client);
        var manifest = Directory.GetFiles(_home, BackupFolder.ManifestName, SearchOption.AllDirectories).Single();
        Assert.Equal(5, FormatOf(await File.ReadAllTextAsync(manifest)));
        await Client.DeleteAsync("app/users/1");
        await Client.Keyspaces.CreateAsync("other");

        await store.RestoreAsync(Client, new() { Prefix = new KvRestorePrefix("app/users/1") });
        var renamed = new KvRestorePrefix("app/") { TargetKeyspace = "other", TargetPrefix = "copy/" };
        await store.RestoreAsync(Client, new() { Prefix = renamed });

        foreach (var (keyspace, prefix) in new[] { ("default", "app/users/"), ("other", "copy/users/") })
        {
            var indexes = Client.Keyspace(keyspace).Indexes;
            var restored = Assert.Single(await indexes.ListAsync()).Definition;
            Assert.Equal(new KvIndexDefinition(prefix, "email", email) { IsUnique = true }, restored);
            await indexes.CreateAsync(restored);
            var found = await indexes.QueryAsync(prefix, "email", new() { Equal = ["ann"] });
            Assert.Equal($"{prefix}1", Assert.Single(found.Items).KeyText);
        }
    }

    [Fact]
    public async Task A_backup_keeps_the_options_of_fields_in_a_format_that_earlier_releases_refuse()
    {
        var index = new KvIndexDefinition("users/", "name",
            new KvIndexField("/name") { IsFolded = true }, new KvIndexField("/city") { IsRequired = true });
        await Client.Indexes.CreateAsync(index);
        await Client.PutAsync("users/1", """{"name":"ΝΙΚΟΣ","city":"Oslo"}""");
        using var store = new KvBackupStore(_home);
        await store.CreateBackupAsync(Client);
        var manifest = Directory.GetFiles(_home, BackupFolder.ManifestName, SearchOption.AllDirectories).Single();
        Assert.Equal(5, FormatOf(await File.ReadAllTextAsync(manifest)));

        await Client.Keyspaces.CreateAsync("other");
        await store.RestoreAsync(Client, new() { Prefix = new KvRestorePrefix("users/") { TargetKeyspace = "other" } });

        var indexes = Client.Keyspace("other").Indexes;
        Assert.Equal(index, Assert.Single(await indexes.ListAsync()).Definition);
        Assert.Equal(1, await indexes.CountAsync("users/", "name", new() { Equal = ["νικος"] }));
    }

    [Fact]
    public async Task A_backup_keeps_a_tenant_index_in_a_format_that_earlier_releases_refuse()
    {
        var index = new KvIndexDefinition("t/", "name", KvIndexField.Tenant(2, "users/"), new KvIndexField("/name"));
        await Client.Indexes.CreateAsync(index);
        await Client.PutAsync("t/eu/acme/users/1", """{"name":"ann"}""");
        await Client.PutAsync("t/eu/acme/files/1", "not JSON");
        using var store = new KvBackupStore(_home);
        await store.CreateBackupAsync(Client);
        var manifest = Directory.GetFiles(_home, BackupFolder.ManifestName, SearchOption.AllDirectories).Single();
        Assert.Equal(6, FormatOf(await File.ReadAllTextAsync(manifest)));

        await Client.Keyspaces.CreateAsync("other");
        await store.RestoreAsync(Client, new() { Prefix = new KvRestorePrefix("t/") { TargetKeyspace = "other" } });

        var indexes = Client.Keyspace("other").Indexes;
        Assert.Equal(index, Assert.Single(await indexes.ListAsync()).Definition);
        Assert.Equal(1, await indexes.CountAsync("t/", "name", new() { Equal = ["eu/acme", "ann"] }));

        var map = await Client.Cluster.MapAsync();
        foreach (var (prefix, isCovered) in
            new[] { ("t/us/copy/", true), ("t/us/copy/users/", true), ("t/old/eu/acme/", false) })
        {
            var warnings = new List<string>();
            await IndexRestorer.RunAsync(Client, KeyspaceSet.Of(map, map.Ranges, isComplete: true)!.Live,
                new("other", "t/eu/acme/", "other", prefix), TimeProvider.System, new(Assert.Fail, warnings.Add),
                default);
            Assert.Equal(isCovered, warnings.Count == 0);
        }
    }

    [Fact]
    public async Task No_index_is_silently_lost_by_a_drop_in_progress_a_resumed_backup_or_a_restore_of_some_records()
    {
        await Client.Keyspaces.CreateAsync("orders");
        var indexes = Client.Keyspace("orders").Indexes;
        await indexes.CreateAsync(new("json/", "first", new KvIndexField("/id")));
        var map = await Client.Cluster.MapAsync();
        var saved = KeyspaceSet.Of(map, map.Ranges, isComplete: true)!;
        var warnings = new List<string>();
        var notices = new Notices(Assert.Fail, warnings.Add);

        var dropping = map with
        {
            Keyspaces =
                [.. map.Keyspaces.Select(each => each with { IsDropping = each.Name == "orders", Indexes = [] })],
        };
        var layout = new LogLayout([.. map.Ranges.Select(range => LogPositions.Unwritten(range, saved))], saved);
        var followed = layout.Follow(dropping, selected: null, last: null!, Assert.Fail)!.Keyspaces!;
        Assert.Single(followed.Live.Single(each => each.Name == "orders").Indexes ?? []);

        await indexes.CreateAsync(new("json/", "second", new KvIndexField("/id")));
        var later = KeyspaceSet.Of(await Client.Cluster.MapAsync(), map.Ranges, isComplete: true);
        using var storage = new DirectoryStorage(_home);
        var interrupted = await OpenAsync(saved);
        interrupted = interrupted with { Manifest = interrupted.Manifest with { Updated = DateTimeOffset.UtcNow } };
        Assert.Same(interrupted.Manifest, (await OpenAsync(saved, interrupted)).Manifest);
        Assert.Same(later, (await OpenAsync(later, interrupted)).Manifest.Definitions);

        foreach (var prefix in (string[])["json/1", "copy/1"])
            await IndexRestorer.RunAsync(Client, saved.Live, new("orders", "json/1", "orders", prefix),
                TimeProvider.System, notices, default);
        Assert.Contains("'first' on 'json/' is not restored", Assert.Single(warnings), StringComparison.Ordinal);

        async Task<StoredBackup> OpenAsync(KeyspaceSet? definitions, params StoredBackup[] unfinished)
        {
            await using var backup = await PendingBackup.OpenAsync(storage, unfinished, map.ClusterId, [.. map.Ranges],
                definitions, userKey: null, TimeProvider.System, notices, default);
            return new StoredBackup(backup.Folder, backup.Manifest);
        }
    }

    [Fact]
    public async Task A_resumed_restore_of_a_dropped_keyspace_sets_an_exceeded_quota_last()
    {
        await CreateAsync("orders", "full");
        await Client.Keyspaces.SetQuotaAsync("orders", 1);
        using var store = new KvBackupStore(_home);
        await store.CreateBackupAsync(Client);
        await Client.Keyspaces.DropAsync("orders");
        var options = new KvRestoreOptions { Prefix = new KvRestorePrefix("") { Keyspace = "orders" } };

        await Assert.ThrowsAsync<OperationCanceledException>(() => store.RestoreAsync(Client,
            options with { Progress = new FirstReport(() => throw new OperationCanceledException()) }));
        await store.RestoreAsync(Client, options);

        Assert.Equal(["full=full"], await ReadAsync(Client, "orders"));
        Assert.Equal(1, (await Client.Cluster.MapAsync()).Keyspaces.Single(each => each.Name == "orders").QuotaBytes);
    }

    [Fact]
    public async Task A_keyspace_is_restored_from_a_log_that_follows_a_full_backup_without_definitions()
    {
        using var store = new KvBackupStore(_home);
        using var stop = new CancellationTokenSource();
        var restorable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var saving = store.RunContinuousBackupAsync(Client,
            new() { Interval = TimeSpan.FromSeconds(0.25), OnRestorable = _ => restorable.TrySetResult() }, stop.Token);
        await await Task.WhenAny(restorable.Task, saving).WaitAsync(Patiently.Limit);
        await CreateAsync("orders", "later");
        var at = await NextSecondAsync();
        await Patiently.UntilAsync(
            async () => (await store.ListRecoveryWindowsAsync()).Any(window => window.Until >= at),
            "the write is restorable");
        await Client.Keyspaces.DropAsync("orders");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => saving);
        var path = Assert.Single(Directory.GetFiles(_home, BackupFolder.ManifestName, SearchOption.AllDirectories));
        var folder = new BackupFolder(new DirectoryStorage(Path.GetDirectoryName(path)!), "");
        var manifest = await folder.ReadManifestAsync(null, default);
        File.Delete(path);
        await folder.FinishAsync(manifest with { Definitions = null }, null, default);

        await store.RestoreAsync(Client,
            new() { RecoveryPoint = at, Prefix = new KvRestorePrefix("") { Keyspace = "orders" } });

        Assert.Equal(["later=later"], await ReadAsync(Client, "orders"));
    }

    [Fact]
    public async Task A_backup_finishes_without_the_keyspaces_that_are_dropped_and_leaves_no_file_or_hold()
    {
        await Client.PutAsync("a", "an earlier range, which reports progress");
        foreach (var name in (string[])["read", "kept", "unread", "reused"]) await CreateAsync(name, name);
        await Client.Cluster.SplitRangeAsync("t", new KvSplitOptions { Keyspace = "reused" });
        using var store = new KvBackupStore(_home);
        await using var admin = _source.CreateClient();
        var drop = new FirstReport(() => Task.Run(async () =>
        {
            foreach (var name in (string[])["read", "unread", "reused"]) await admin.Keyspaces.DropAsync(name);
            await admin.Keyspaces.CreateAsync("reused");
        }).Wait(), () => DataFiles().Length == 2);

        var backup = await store.CreateBackupAsync(Client, new() { Parallelism = 1, Progress = drop });

        Assert.Equal(["default", "etcd", "kept", "system"], backup.Keyspaces.Order());
        Assert.Single(await store.ListBackupsAsync());
        Assert.Equal((2, 2), ((await store.VerifyAsync()).Keys, DataFiles().Length));
        // A snapshot hold would prevent the merge.
        var ranges = (await Client.Cluster.MapAsync()).Ranges;
        await Client.Cluster.MoveRangeAsync(ranges[1].Id, ranges[0].Group);
        await Client.Cluster.MergeRangesAsync(ranges[0].Id, ranges[1].Id, KvMergeMode.DiscardHistory);

        string[] DataFiles() => Directory.GetFiles(_home, "0*.zst", SearchOption.AllDirectories);
    }

    [Fact]
    public async Task A_backup_whose_only_keyspace_is_dropped_fails_and_deletes_its_folder()
    {
        await CreateAsync("scratch", "key");
        using var store = new KvBackupStore(_home);
        await using var admin = _source.CreateClient();
        var drop = new FirstReport(() => Task.Run(() => admin.Keyspaces.DropAsync("scratch")).Wait());

        var error = await Assert.ThrowsAsync<KvBackupException>(
            () => store.CreateBackupAsync(Client, new() { Keyspaces = ["scratch"], Progress = drop }));

        Assert.Equal(KvBackupError.NotFound, error.Error);
        Assert.Equal(["log"], Directory.GetDirectories(_home).Select(Path.GetFileName));
    }

    [Fact]
    public async Task The_survey_before_a_backup_finds_the_keyspaces_that_an_old_map_lacks()
    {
        var old = await Client.Cluster.MapAsync();
        await Client.Keyspaces.CreateAsync("orders");

        var newest = await Client.Cluster.NewestMapAsync(old);

        Assert.Contains(newest.Ranges, range => range.Keyspace == "orders");
    }

    private static int FormatOf(string manifest) => (int)JsonNode.Parse(manifest)!["manifest"]!["format"]!;

    /// <summary>Returns a recovery point that follows all earlier calls and precedes all later ones.</summary>
    private static async Task<DateTimeOffset> NextSecondAsync()
    {
        var at = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
        await Patiently.UntilAsync(() => Task.FromResult(DateTimeOffset.UtcNow >= at), "the next second has begun");
        return at;
    }

    private async Task CreateAsync(string keyspace, string key, KvKeyspaceOptions? options = null)
    {
        await Client.Keyspaces.CreateAsync(keyspace, options);
        await Client.Keyspace(keyspace).PutAsync(key, key);
    }

    private static async Task<List<string>> ReadAsync(KvClient client, string keyspace) =>
        await client.Keyspace(keyspace).ScanAsync(KvRange.All).Select(entry => $"{entry.KeyText}={entry.ValueText}")
            .ToListAsync();

    private sealed class FirstReport(Action action, Func<bool>? isDue = null) : IProgress<KvBackupProgress>
    {
        private bool _hasRun;

        public void Report(KvBackupProgress value)
        {
            if (isDue?.Invoke() != false && !Interlocked.Exchange(ref _hasRun, true)) action();
        }
    }
}
