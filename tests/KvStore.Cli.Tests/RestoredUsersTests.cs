using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Server.Configuration;

namespace KvStore.Cli.Tests;

/// <summary>
/// Tests backup and restore of a cluster that has users. The user who takes the backups has no other permission.
/// </summary>
public sealed class RestoredUsersTests(SingleNode plain) : IClassFixture<SingleNode>, IAsyncLifetime, IDisposable
{
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-users-").FullName;
    private readonly TestAuthority _authority = new();
    private readonly SingleNode _old = new(), _new = new();

    public async Task InitializeAsync()
    {
        foreach (var node in (SingleNode[])[_old, _new])
        {
            node.Options = _authority.Secure(node.Options, TlsMode.Required);
            await node.InitializeAsync();
        }
    }

    public async Task DisposeAsync()
    {
        await _old.DisposeAsync();
        await _new.DisposeAsync();
    }

    public void Dispose()
    {
        _authority.Dispose();
        Directory.Delete(_backups, recursive: true);
    }

    [Fact]
    public async Task They_come_back_with_their_rights_or_it_is_said_why_not()
    {
        var (root, late) = (_authority.MakeClient("root"), _authority.MakeClient("late"));
        await SaveAsync(root);
        var file = Directory.GetFiles(_backups, BackupFormat.UsersFile, SearchOption.AllDirectories).Single();
        var bytes = await File.ReadAllBytesAsync(file);
        foreach (var corrupt in (byte[][])[bytes[..^1], [.. bytes[..^1], (byte)(bytes[^1] ^ 1)]])
        {
            await File.WriteAllBytesAsync(file, corrupt);
            Assert.StartsWith($"kvctl: {file} is corrupt", (await RunAsync(_new, root, "restore", _backups)).Error,
                StringComparison.Ordinal);
        }
        await File.WriteAllBytesAsync(file, bytes);

        // The first restore uses only the full backup. The second adds the user that exists only in the log.
        Assert.Equal("1\n", (await RunAsync(_new, root, "restore", Path.GetDirectoryName(file)!)).Output);
        Assert.Equal(8, (await RunAsync(_new, late, "get", "app/1")).ExitCode);
        Assert.Equal(0, (await RunAsync(_new, root, "restore", _backups, "--users", "only")).ExitCode);
        Assert.Equal("1\n", (await RunAsync(_new, late, "get", "app/1")).Output);
        Assert.Equal(8, (await RunAsync(_new, late, "get", "other")).ExitCode);
        Assert.Equal(8, (await RunAsync(_old, late, "backup", "stop", _backups)).ExitCode);

        foreach (var _ in Enumerable.Range(0, 2))
        {
            var open = await CliRun.OfAsync(["restore", _backups], plain.Endpoint);
            Assert.Contains("the users cannot be restored", open.Error, StringComparison.Ordinal);
            Assert.Equal(1, open.ExitCode);
            Assert.Equal(3, (await CliRun.OfAsync(["get", "app/1"], plain.Endpoint)).ExitCode);
        }
        Assert.Equal("1\n", (await CliRun.OfAsync(["restore", _backups, "--users", "without"], plain.Endpoint)).Output);
    }

    [Fact]
    public async Task The_users_precede_the_keys_and_an_administrator_resumes_a_restore_that_they_lock_out()
    {
        var root = _authority.MakeClient("root");
        await SaveAsync(root);

        var first = await RunAsync(_new, _authority.MakeClient("stranger"), "restore", _backups);

        Assert.True(first.ExitCode == 8, first.Error);
        Assert.Contains("as one of their administrators", first.Error, StringComparison.Ordinal);
        Assert.Equal(3, (await RunAsync(_new, root, "get", "app/1")).ExitCode);
        Assert.Equal("1\n", (await RunAsync(_new, root, "restore", _backups)).Output);
        Assert.Equal("1\n", (await RunAsync(_new, root, "get", "app/1")).Output);
        Assert.Equal(3, (await RunAsync(_new, root, "get", "restore", "--keyspace", "system")).ExitCode);
    }

    [Fact]
    public async Task A_user_who_may_not_use_locks_restores_a_prefix_and_learns_that_it_is_not_fenced()
    {
        var (root, restorer) = (_authority.MakeClient("root"), _authority.MakeClient("restorer"));
        await SaveAsync(root);
        await using var client = Connect(root);
        await client.Roles.AddAsync("restorer");
        await client.Roles.GrantAsync("restorer", new KvPermission(KvAccess.ReadWrite, KvRange.All));
        await client.Roles.GrantAsync("restorer",
            new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("restore"), "system"));
        await client.Users.AddAsync("restorer", roles: ["restorer"]);

        var restore = await RunAsync(_old, restorer, "restore", _backups, "--prefix", "app/", "--as", "copy/");

        Assert.True(restore.ExitCode == 0, restore.Error);
        Assert.Contains("the writes of this restore are not fenced", restore.Error, StringComparison.Ordinal);
        Assert.Equal("1", await client.GetStringAsync("copy/1"));
    }

    private async Task SaveAsync(string administrator)
    {
        await using var root = Connect(administrator);
        await root.Users.InitializeAsync("root");
        await root.Roles.AddAsync("saver");
        await root.Roles.GrantAsync("saver", KvAdmin.Backups);
        await root.Users.AddAsync("saver", roles: ["saver"]);
        var certificate = _authority.MakeClient("saver");
        await using var saver = Connect(certificate);
        using var storage = new DirectoryStorage(_backups);
        var cluster = new ConnectedCluster(saver);
        var start = await new BackupLogOpener(cluster, storage, null, null, TimeProvider.System,
            new Notices(Assert.Fail, Assert.Fail)).OpenAsync(null, default);
        var lease = await root.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
        await root.PutAsync("app/1", "1", new KvWriteOptions { Lease = lease });
        var created = await RunAsync(_old, certificate, "backup", "create", _backups);
        Assert.True(created.ExitCode == 0, created.Error);
        await root.Roles.AddAsync("app");
        await root.Roles.GrantAsync("app", new KvPermission(KvAccess.ReadWrite, KvRange.Prefix("app/")));
        await root.Users.AddAsync("late", roles: ["app"]);
        var schedule = new SegmentSchedule(TimeSpan.Zero, TimeProvider.System);
        await new LogWriter(cluster, start, null, schedule, TimeProvider.System, Assert.Fail).SaveAsync(default);
    }

    private KvClient Connect(string certificate)
    {
        var options = _authority.ClientOptions(certificate);
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        return new KvClient(_old.Options.ClientAddress, options);
    }

    private Task<CliRun> RunAsync(SingleNode node, string certificate, params string[] arguments) => CliRun.OfAsync(
        [.. arguments, "--timeout", "60s", "--ca", _authority.File, "--cert", certificate, "--key",
            TestAuthority.KeyOf(certificate)], node.Options.ClientAddress);
}
