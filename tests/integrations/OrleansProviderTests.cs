using System.Net;
using KvStore.Client;
using KvStore.Integrations.Tests.Support;
using KvStore.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Storage;

namespace KvStore.Integrations.Tests;

/// <summary>
/// Tests the contracts of Orleans' membership table, grain storage and reminder table. The tests call KvStore's
/// providers directly, and take them from the services of a silo that is never started.
/// </summary>
public sealed class OrleansProviderTests : IClassFixture<SharedNode>, IDisposable
{
    private static readonly DateTime Noon = new(2030, 1, 1, 12, 0, 0, DateTimeKind.Utc);

    private readonly SharedNode _node;
    private readonly string _service = $"service/{Guid.NewGuid()}";
    private readonly IHost _silo;

    public OrleansProviderTests(SharedNode node)
    {
        _node = node;
        var builder = CreateBuilder();
        builder.UseOrleans(silo => silo.Configure<EndpointOptions>(o => o.AdvertisedIPAddress = IPAddress.Loopback)
            .UseKvStoreClustering().AddKvStoreGrainStorage("store").UseKvStoreReminderService());
        _silo = builder.Build();
    }

    private IMembershipTable Members => _silo.Services.GetRequiredService<IMembershipTable>();

    private IGrainStorage Storage => _silo.Services.GetRequiredKeyedService<IGrainStorage>("store");

    private IReminderTable Reminders => _silo.Services.GetRequiredService<IReminderTable>();

    [Fact]
    public async Task Membership_writes_need_the_current_ETags_and_have_no_effect_otherwise()
    {
        await Members.InitializeMembershipTableAsync(true);
        var empty = await Members.ReadAllAsync();
        Assert.Equal((0, 0), (empty.Members.Count, empty.Version.Version));
        Assert.False(await Members.UpdateRowAsync(Silo(1), "0", empty.Version.Next()));

        var inserted = await Task.WhenAll(
            Enumerable.Range(1, 5).Select(port => Members.InsertRowAsync(Silo(port), empty.Version.Next())));
        Assert.Single(inserted, success => success);
        var table = await Members.ReadAllAsync();
        var (entry, etag) = Assert.Single(table.Members);
        Assert.False(await Members.InsertRowAsync(entry, table.Version.Next()));
        Assert.False(await Members.UpdateRowAsync(entry, "foreign", table.Version.Next()));
        Assert.False(await Members.UpdateRowAsync(entry, etag, empty.Version.Next()));
        Assert.Equal(table.Version, (await Members.ReadRowAsync(Silo(9).SiloAddress)).Version);

        entry.AddSuspector(Silo(7).SiloAddress, Noon);
        Assert.True(await Members.UpdateRowAsync(entry, etag, table.Version.Next()));
        var row = await Members.ReadRowAsync(entry.SiloAddress);
        Assert.Equal(2, row.Version.Version);
        var expected = Silo(entry.SiloAddress.Endpoint.Port);
        expected.AddSuspector(Silo(7).SiloAddress, Noon);
        Assert.Equal(expected.ToFullString(), Assert.Single(row.Members).Item1.ToFullString());
    }

    [Fact]
    public async Task A_heartbeat_neither_conflicts_with_an_update_nor_is_undone_by_it()
    {
        await InsertAsync(Silo(1));
        var before = await Members.ReadAllAsync();
        await Members.UpdateIAmAliveAsync(new() { SiloAddress = Silo(1).SiloAddress, IAmAliveTime = Noon.AddHours(1) });
        Assert.True(await Members.UpdateRowAsync(Silo(1, SiloStatus.Dead), before.Members[0].Item2,
            before.Version.Next()));
        var after = Assert.Single((await Members.ReadAllAsync()).Members).Item1;
        Assert.Equal((SiloStatus.Dead, Noon.AddHours(1)), (after.Status, after.IAmAliveTime));
    }

    [Fact]
    public async Task Cleanup_removes_only_silos_that_have_been_dead_for_long_enough()
    {
        var justDeclared = Silo(3, SiloStatus.Dead);
        justDeclared.AddSuspector(Silo(1).SiloAddress, Noon.AddHours(1));
        await InsertAsync(Silo(1), Silo(2, SiloStatus.Dead), justDeclared);
        await Members.UpdateIAmAliveAsync(Silo(2));
        await Members.CleanupDefunctSiloEntriesAsync(Noon.AddHours(1));
        await Members.UpdateIAmAliveAsync(Silo(2));
        Assert.Equal([1, 3], (await Members.ReadAllAsync()).Members.Select(row => row.Item1.SiloAddress.Endpoint.Port));
        var prefix = $"orleans/{_service.Replace("/", "%2F")}/";
        Assert.Equal(3, await _node.Client.CountAsync(prefix));

        await Members.DeleteMembershipTableEntriesAsync("another cluster");
        Assert.Equal(3, await _node.Client.CountAsync(prefix));
        await Members.DeleteMembershipTableEntriesAsync("cluster");
        Assert.Equal(0, await _node.Client.CountAsync(prefix));
    }

    [Fact]
    public async Task The_rows_of_a_table_in_several_ranges_belong_to_its_version()
    {
        var prefix = "";
        foreach (var segment in (string[])["orleans", _service.Replace("/", "%2F"), "clusters", "cluster"])
            await _node.Client.Cluster.SpreadPrefixAsync(prefix += $"{segment}/");
        await InsertAsync(Silo(1));
        await _node.Client.Cluster.SplitRangeAsync($"{prefix}version");

        var inserting = InsertAsync([.. Enumerable.Range(2, 20).Select(port => Silo(port))]);
        do
        {
            var table = await Members.ReadAllAsync();
            Assert.Equal(table.Version.Version, table.Members.Count);
        }
        while (!inserting.IsCompleted);
        await inserting;
        await Members.DeleteMembershipTableEntriesAsync("cluster");
        Assert.Equal(0, await _node.Client.CountAsync(prefix));
    }

    [Fact]
    public async Task Gateways_are_the_active_silos_with_a_gateway_port()
    {
        var closed = Silo(3);
        closed.ProxyPort = 0;
        await InsertAsync(Silo(1), Silo(2, SiloStatus.Joining), closed);
        var builder = CreateBuilder();
        builder.UseOrleansClient(client => client.UseKvStoreClustering());
        using var host = builder.Build();
        Assert.Equal(new Uri("gwy.tcp://127.0.0.1:101/7"),
            Assert.Single(await host.Services.GetRequiredService<IGatewayListProvider>().GetGatewaysAsync(default)));
    }

    [Fact]
    public async Task A_stale_activation_can_neither_write_nor_clear_the_state()
    {
        var grain = GrainId.Create("counter", "a");
        var (current, stale) = (await ReadAsync(grain), await ReadAsync(grain));
        Assert.Equal((false, null, 0), (current.RecordExists, current.ETag, current.State!.Count));
        await Storage.ClearStateAsync("state", grain, current);

        for (var count = 1; count <= 2; count++)
        {
            current.State!.Count = count;
            await Storage.WriteStateAsync("state", grain, current);
            var conflict = await Assert.ThrowsAsync<InconsistentStateException>(
                () => Storage.WriteStateAsync("state", grain, stale));
            Assert.Equal(current.ETag, conflict.StoredEtag);
            await Assert.ThrowsAsync<InconsistentStateException>(() => Storage.ClearStateAsync("state", grain, stale));
            stale = await ReadAsync(grain);
            Assert.Equal((true, current.ETag, count), (stale.RecordExists, stale.ETag, stale.State!.Count));
        }

        await Storage.ClearStateAsync("state", grain, current);
        Assert.Equal((false, 0), (current.RecordExists, current.State!.Count));
        await Assert.ThrowsAsync<InconsistentStateException>(() => Storage.WriteStateAsync("state", grain, stale));
        Assert.False((await ReadAsync(grain)).RecordExists);
    }

    [Fact]
    public async Task Grains_whose_names_contain_separators_or_arbitrary_bytes_do_not_collide()
    {
        GrainId[] grains =
        [
            GrainId.Create("a/b", "c"), GrainId.Create("a", "b/c"), GrainId.Create("a", "b%2Fc"),
            new(GrainType.Create("a"), new IdSpan([0xFF])), new(GrainType.Create("a"), new IdSpan([0xFE])),
        ];
        foreach (var (index, grain) in grains.Index())
        {
            await Storage.WriteStateAsync("state", grain, new GrainState<CounterState>(new() { Count = index }));
            await Reminders.UpsertRow(Reminder(grain, "x/y"));
        }
        foreach (var (index, grain) in grains.Index())
        {
            Assert.Equal(index, (await ReadAsync(grain)).State!.Count);
            Assert.Equal(grain, Assert.Single((await Reminders.ReadRows(grain)).Reminders).GrainId);
        }
    }

    [Fact]
    public async Task A_reminder_is_removed_only_with_its_latest_ETag()
    {
        var grain = GrainId.Create("counter", "a");
        Assert.Null(await Reminders.ReadRow(grain, "daily"));
        Assert.False(await Reminders.RemoveRow(grain, "daily", "0"));
        var first = await Reminders.UpsertRow(Reminder(grain, "daily"));
        var second = await Reminders.UpsertRow(Reminder(grain, "daily"));
        var read = (await Reminders.ReadRow(grain, "daily"))!;
        Assert.Equal((second, Noon, DateTimeKind.Utc, TimeSpan.FromDays(1)),
            (read.ETag, read.StartAt, read.StartAt.Kind, read.Period));
        Assert.False(await Reminders.RemoveRow(grain, "daily", first!));
        Assert.True(await Reminders.RemoveRow(grain, "daily", second!));
        Assert.Null(await Reminders.ReadRow(grain, "daily"));
    }

    [Fact]
    public async Task An_interval_of_hashes_excludes_its_start_includes_its_end_and_wraps_around()
    {
        var grains = Enumerable.Range(0, 5).Select(key => GrainId.Create("counter", $"{key}")).ToList();
        foreach (var grain in grains) await Reminders.UpsertRow(Reminder(grain, "daily"));
        var hashes = grains.Select(grain => grain.GetUniformHashCode()).Order().ToList();
        uint[] bounds = [0, hashes[0], hashes[2] - 1, hashes[2], hashes[4], uint.MaxValue];
        foreach (var (begin, end) in bounds.SelectMany(_ => bounds, (begin, end) => (begin, end)))
        {
            var found = (await Reminders.ReadRows(begin, end)).Reminders;
            Assert.Equal(hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end),
                found.Select(row => row.GrainId.GetUniformHashCode()).Order());
        }
        await Reminders.TestOnlyClearTable();
        Assert.Empty((await Reminders.ReadRows(0, 0)).Reminders);
    }

    [Fact]
    public async Task Every_read_works_on_a_full_disk()
    {
        var grain = GrainId.Create("counter", "full");
        await InsertAsync(Silo(1));
        await Reminders.UpsertRow(Reminder(grain, "daily"));
        await using var full = await FullNode.StartAsync(_node.Cluster);
        Assert.Single((await Members.ReadAllAsync()).Members);
        Assert.Single((await Reminders.ReadRows(0, 0)).Reminders);
        Assert.False((await ReadAsync(grain)).RecordExists);
        Assert.Single((await Members.ReadRowAsync(Silo(1).SiloAddress)).Members);
    }

    public void Dispose() => _silo.Dispose();

    private static MembershipEntry Silo(int port, SiloStatus status = SiloStatus.Active) => new()
    {
        SiloAddress = SiloAddress.New(IPAddress.Loopback, port, 7), Status = status, ProxyPort = 100 + port,
        HostName = "host", SiloName = "silo", RoleName = "role", UpdateZone = 1, FaultZone = 2,
        StartTime = Noon.AddHours(-1), IAmAliveTime = Noon,
    };

    private static ReminderEntry Reminder(GrainId grain, string name) =>
        new() { GrainId = grain, ReminderName = name, StartAt = Noon, Period = TimeSpan.FromDays(1) };

    private HostApplicationBuilder CreateBuilder()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton<IKvClient>(_node.Client)
            .PostConfigure<ClusterOptions>(cluster => (cluster.ServiceId, cluster.ClusterId) = (_service, "cluster"));
        return builder;
    }

    private async Task InsertAsync(params MembershipEntry[] silos)
    {
        foreach (var silo in silos)
            Assert.True(await Members.InsertRowAsync(silo, (await Members.ReadAllAsync()).Version.Next()));
    }

    private async Task<GrainState<CounterState>> ReadAsync(GrainId grain)
    {
        var state = new GrainState<CounterState>(new() { Count = -1 });
        await Storage.ReadStateAsync("state", grain, state);
        return state;
    }
}
