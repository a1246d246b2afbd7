using System.Collections.Concurrent;
using KvStore.Cli.Exchange;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Users;
using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests exports from a real node that has users. The node keeps only 100 revisions unless a retention hold protects
/// more.
/// </summary>
public sealed class SnapshotExportTests : IAsyncLifetime, IDisposable
{
    private readonly TestAuthority _authority = new();
    private readonly SingleNode _node = new();
    private KvClient _root = null!;

    public async Task InitializeAsync()
    {
        _node.Options = _authority.Secure(_node.Options with { HistoryRevisionsKept = 100 }, TlsMode.Required);
        await _node.InitializeAsync();
        var options = _authority.ClientOptions(_authority.MakeClient("root"));
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        _root = new KvClient(_node.Options.ClientAddress, options);
        await _root.Users.InitializeAsync("root");
    }

    public async Task DisposeAsync()
    {
        await _root.DisposeAsync();
        await _node.DisposeAsync();
    }

    public void Dispose() => _authority.Dispose();

    [Fact]
    public async Task A_user_who_may_read_one_prefix_can_export_only_that_prefix()
    {
        await _root.PutAsync("app/1", "1");
        await _root.PutAsync("b/secret", "1");
        await _root.Roles.AddAsync("app");
        await _root.Roles.GrantAsync("app", new KvPermission(KvAccess.Read, KvRange.Prefix("app/")));
        await _root.Users.AddAsync("reader", roles: ["app"]);
        var reader = _authority.MakeClient("reader");

        var allowed = await ExportAsync("app/");
        Assert.Equal((0, "{\"key\":\"app/1\",\"value\":\"1\"}\n", ""),
            (allowed.ExitCode, allowed.Output, allowed.Error));
        foreach (var arguments in (string[][])[[], ["a"], ["app/", "--all-keyspaces"]])
        {
            var denied = await ExportAsync(arguments);
            Assert.Equal((8, ""), (denied.ExitCode, denied.Output));
            Assert.Contains("user reader may not read", denied.Error, StringComparison.Ordinal);
        }

        Task<CliRun> ExportAsync(params string[] arguments) => CliRun.OfAsync(
            ["export", .. arguments, "--timeout", "60s", "--ca", _authority.File, "--cert", reader, "--key",
                TestAuthority.KeyOf(reader)], _node.Options.ClientAddress);
    }

    [Fact]
    public async Task A_slow_export_keeps_its_snapshot_of_all_keyspaces_and_then_releases_it()
    {
        var (large, etcd) = (new byte[600_000], _root.Keyspace("etcd"));
        foreach (var key in (string[])["a/1", "a/2", "z/1"]) await _root.PutAsync(key, large);
        await etcd.PutAsync("e", large);
        var map = await _root.Cluster.MapAsync();
        var (exported, warnings) = (new List<string>(), new StringWriter { NewLine = "\n" });

        await new ExportReader(_root, warnings).ReadAsync(new KvSnapshotScope(["default", "etcd"], KvRange.All),
            (keyspace, entry) =>
            {
                if (exported.Count == 0) Task.Run(OverwriteAsync).GetAwaiter().GetResult();
                exported.Add($"{keyspace} {entry.KeyText} {entry.Value.Length}");
            }, default);

        Assert.Equal(["default a/1 600000", "default a/2 600000", "default z/1 600000", "etcd e 600000"], exported);
        Assert.Equal("", warnings.ToString());
        await Patiently.UntilAsync(() => IsCompactedAsync(map.Ranges[0], 2), "the history is compacted");

        async Task OverwriteAsync()
        {
            await Task.WhenAll(Enumerable.Range(0, 150).Select(async _ =>
            {
                foreach (var key in (string[])["a/2", "h/new", "z/1"]) await _root.PutAsync(key, "changed");
                await etcd.PutAsync("e", "changed");
            }));
            // Wait until the leader has compacted the history as far as the export's retention hold permits.
            await Patiently.UntilAsync(() => IsCompactedAsync(map.Ranges[0], 1), "the history is compacted");
        }
    }

    [Fact]
    public async Task A_refused_hold_is_only_a_warning()
    {
        await _root.PutAsync("k", "1");
        var scope = new KvSnapshotScope(["default"], KvRange.Prefix("k"));
        await Task.WhenAll(Enumerable.Range(0, 256).Select(
            id => _root.Cluster.History.HoldSnapshotAsync(scope, (ulong)id, TimeSpan.FromHours(1))));
        var (exported, warnings) = (new List<string>(), new StringWriter { NewLine = "\n" });
        await new ExportReader(_root, warnings).ReadAsync(scope, (_, entry) => exported.Add(entry.KeyText), default);
        Assert.Equal(["k"], exported);
        Assert.Contains("without a retention hold", warnings.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_hold_is_renewed_also_after_a_renewal_has_failed()
    {
        await _root.Roles.AddAsync("app");
        await _root.Users.AddAsync("reader", roles: ["app"]);
        var permission = new KvPermission(KvAccess.Read, KvRange.All);
        await _root.Roles.GrantAsync("app", permission);
        var options = _authority.ClientOptions(_authority.MakeClient("reader"));
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        await using var reader = new KvClient(_node.Options.ClientAddress, options);
        var warnings = new ConcurrentQueue<string>();
        await using var hold = await KvSnapshotHold.PlaceAsync(reader.Cluster.History,
            new KvSnapshotScope(["default"], KvRange.All), id: 1, TimeSpan.FromMilliseconds(120), TimeProvider.System,
            warnings.Enqueue);
        await _root.Roles.RevokeAsync("app", permission);
        await Patiently.UntilAsync(() => warnings.Count >= 2, "two renewals have failed");
        Assert.Contains("could not be renewed", warnings.First(), StringComparison.Ordinal);
    }

    private async Task<bool> IsCompactedAsync(KvRangePlace range, ulong revision) =>
        await Record.ExceptionAsync(async () => await _root.Cluster.History
            .ScanAsync(new KvRangeRevision(range, revision), KvRange.Prefix("b")).CountAsync()) is KvCompactedException;
}
