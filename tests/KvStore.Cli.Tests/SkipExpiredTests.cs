using System.Text.Json;
using Grpc.Net.Client;
using KvStore.Backup;
using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Tests;

/// <summary>Restores indexes and etcd keyspaces by a clock that is hours ahead of the backup.</summary>
public sealed class SkipExpiredTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private static readonly Notices Silent = new(static _ => { }, static warning => Assert.Fail(warning));

    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-expired-").FullName;

    public void Dispose() => Directory.Delete(_backups, recursive: true);

    [Fact]
    public async Task An_expired_record_gets_no_index_entry()
    {
        await using var client = await node.ConnectAsync();
        await client.Indexes.CreateAsync(
            new KvIndexDefinition("s/", "id", new KvIndexField("/id")) { IsUnique = true });
        foreach (var hours in (int[])[1, 3])
            await client.PutAsync($"s/{hours}", $$"""{"id":"{{hours}}"}""",
                new KvWriteOptions { TimeToLive = TimeSpan.FromHours(hours) });
        await RunAsync("backup", "create", _backups, "--keyspaces", "default");

        var result = await RestoreAsync(client, new RestoreTarget("default", "s/", "default", "t/"), hoursLater: 2);

        Assert.Equal((1, 1), (result.Keys, result.ExpiredKeys));
        Assert.Equal(1, Math.Round((await client.GetAsync("t/3"))!.Value.TimeToLive!.Value.TotalHours));
        await client.PutAsync("t/new", """{"id":"1"}""");
        var duplicate = await Assert.ThrowsAnyAsync<KvException>(
            async () => await client.PutAsync("t/new", """{"id":"3"}"""));
        Assert.Equal(KvErrorReason.UniqueViolation, duplicate.Reason);

        using var json = JsonDocument.Parse(
            await RunAsync("restore", _backups, "--prefix", "s/", "--as", "u/", "-o", "json"));
        Assert.Equal([("restored", 2), ("expired", 0)],
            json.RootElement.EnumerateObject().Select(member => (member.Name, member.Value.GetInt32())));
    }

    [Fact]
    public async Task An_expired_token_returns_only_on_request()
    {
        await using var client = await node.ConnectAsync();
        await client.PutAsync("token/lasting", "");

        // On a busy machine, the token can expire before the backup reads it.
        await Patiently.UntilAsync(async () =>
        {
            await client.PutAsync("token/brief", "", new KvWriteOptions { TimeToLive = TimeSpan.FromSeconds(2) });
            await RunAsync("backup", "create", _backups, "--keyspaces", "default");
            return await client.GetAsync("token/brief") is not null;
        }, "the backup has the token");
        await Patiently.UntilAsync(async () => await client.GetAsync("token/brief") is null, "the token expires");

        string[] restore = ["restore", _backups, "--prefix", "token/", "--as"];

        // The saved deadline is later than the node's by the duration of the read.
        await Patiently.UntilAsync(async () => await RunAsync([.. restore, $"{Guid.NewGuid():N}/"]) == "1\n",
            "the token is left out");
        Assert.Equal("2\n", await RunAsync([.. restore, "revived/", "--revive-expired"]));
    }

    [Fact]
    public async Task An_etcd_keyspace_loses_the_keys_whose_leases_elapse_before_its_restore_begins_or_resumes()
    {
        await using var client = await node.ConnectAsync();
        var etcd = client.Keyspace("etcd");
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        var leases = new KvStore.Etcd.V3.Lease.LeaseClient(channel);
        await etcd.PutAsync("plain", "");
        await etcd.PutAsync("ttl", "", new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1) });
        foreach (var hours in (long[])[1, 3, 5])
        {
            await leases.LeaseGrantAsync(new() { ID = hours, TTL = hours * 3600 });
            await etcd.PutAsync($"lease{hours}", "", new KvWriteOptions { Lease = new((ulong)hours) });
        }

        await RunAsync("backup", "create", _backups, "--keyspaces", "etcd");
        foreach (var id in (long[])[1, 3, 5]) await leases.LeaseRevokeAsync(new() { ID = id });
        await etcd.DeleteAsync(KvRange.All);

        var target = new RestoreTarget("etcd", default, "etcd", default) { SkipsExpired = true };
        using var storage = new DirectoryStorage(_backups);
        await new RestoreMarker(new ConnectedCluster(client), target, Silent) { Started = Later(2).GetUtcNow() }
            .BeginAsync(await SelectAsync(storage, target), default);
        var result = await RestoreAsync(client, target, hoursLater: 4);

        Assert.Equal((3, 2), (result.Keys, result.ExpiredKeys));
        await Patiently.UntilAsync(async () => await etcd.GetAsync("lease3") is null, "the shortened lease expires");
        Assert.Equal([("lease5", 5UL), ("plain", 0UL)],
            await etcd.ScanAsync(KvRange.All).Select(entry => (entry.KeyText, entry.Lease.Value)).ToListAsync());
    }

    private static ClientClock Later(int hours) => new(TimeSpan.FromHours(hours));

    private static Task<RestoreSource> SelectAsync(IBackupStorage storage, RestoreTarget target) =>
        RestoreSourceSelector.SelectAsync(storage, target, null, null, DateTimeOffset.UtcNow, Silent, default);

    private async Task<KvRestoreResult> RestoreAsync(KvClient client, RestoreTarget target, int hoursLater)
    {
        using var storage = new DirectoryStorage(_backups);
        var time = Later(hoursLater);
        return await new Restorer(new ConnectedCluster(client), target with { SkipsExpired = true }, time, Silent)
        {
            Keyspaces = new KeyspaceRestorer(client, target, time, Silent),
        }.RunAsync(await SelectAsync(storage, target), null, default);
    }

    private async Task<string> RunAsync(params string[] arguments)
    {
        var run = await CliRun.OfAsync([.. arguments, "--timeout", "2m"], node.Endpoint);
        Assert.True(run.ExitCode == 0, run.Error);
        return run.Output;
    }
}
