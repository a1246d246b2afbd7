using System.Collections;
using System.Net;
using KvStore.Cli.Kubernetes;
using KvStore.Client;
using KvStore.Server;
using KvStore.Server.Configuration;
using KvStore.Shared.Ports;

namespace KvStore.Cli.Tests.Kubernetes;

/// <summary>
/// Runs the Helm chart's jobs against real nodes. The nodes get their configuration from the release's secrets, as the
/// chart's pods do.
/// </summary>
public sealed class ReleaseLifeTests : IAsyncLifetime
{
    private const int NodesMax = 4;

    private readonly FakeKubernetes _kubernetes = new();
    private readonly PortBlock _ports = PortBlock.Claim(3 * NodesMax);
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-release-").FullName;
    private readonly Dictionary<int, KvStoreServer> _servers = [];
    private readonly NodeHost _host = new();
    private AdminConnection _admin = null!;

    private HelmRelease Release => _kubernetes.Release;

    public async Task InitializeAsync()
    {
        _kubernetes.Release = Release with { Addresses = ordinal => (AddressOf(ordinal, 0), AddressOf(ordinal, 1)) };
        await _kubernetes.PrepareAsync(3);
        await Task.WhenAll(StartAsync(1), StartAsync(2), StartAsync(3));
        await RollAsync();
        _admin = await AdminConnection.OpenAsync(_kubernetes.Api, Release,
            await ReleaseRecord.ReadAsync(_kubernetes.Api, Release, default), Patiently.Limit, default);
    }

    public async Task DisposeAsync()
    {
        if (_admin is not null) await _admin.DisposeAsync();
        foreach (var server in _servers.Values) await server.DisposeAsync();
        _ports.Dispose();
        _kubernetes.Dispose();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_lost_volume_is_replaced_and_empty_volumes_never_bootstrap_again()
    {
        Assert.Equal(ChartUsers.Names, (await _admin.Client.Users.ListAsync()).Select(user => user.Name).Order());
        await _admin.Client.PutAsync("a", "kept");
        var voted = await ReplicasOfAsync(2);
        await LoseVolumeAsync(2);
        await StartAsync(2);
        await RollAsync();
        Assert.Empty(voted.Intersect(await ReplicasOfAsync(2)));
        await LoseVolumeAsync(1);
        Assert.Equal("kept", (await _admin.Client.GetAsync("a"))?.Value.ToString());

        await LoseVolumeAsync(2);
        await LoseVolumeAsync(3);
        using var stop = new CancellationTokenSource();
        var starts = Task.WhenAll(StartAsync(1, stop.Token), StartAsync(2, stop.Token), StartAsync(3, stop.Token));
        await Patiently.UntilAsync(() => Enumerable.Range(1, 3).All(
            ordinal => File.Exists(Path.Combine(VolumeOf(ordinal), "IDENTITY"))), "all nodes have read their volumes");
        Assert.All(_servers.Values, server => Assert.Equal("starting: looking for the cluster", server.NotReadyReason));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starts);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_is_drained_before_it_is_deleted_and_its_ordinal_returns_with_a_new_id()
    {
        var refusal = await Assert.ThrowsAsync<CommandException>(() => _kubernetes.PrepareAsync(2));
        Assert.Contains("the scale-down was cancelled", refusal.Message, StringComparison.Ordinal);
        await _kubernetes.PrepareAsync(4);
        await StartAsync(4);
        await RollAsync();
        await Patiently.UntilAsync(async () => (await ReplicasOfAsync(4)).Count > 1, "node 4 holds data");

        // Simulate a scale-down that was interrupted during the drain. Preparing four nodes again must reactivate node
        // 4.
        await (await ReleaseRecord.ReadAsync(_kubernetes.Api, Release, default)).MarkRetiringAsync([4], default);
        await _admin.Client.Cluster.DrainNodeAsync(4);
        await _kubernetes.PrepareAsync(4);
        await UntilNodesAsync("1 Active, 2 Active, 3 Active, 4 Active");

        // The next scale-down is interrupted after the node has left, and is followed by a scale-up.
        _kubernetes.Failure = request =>
            request.StartsWith("DELETE", StringComparison.Ordinal) ? HttpStatusCode.Unauthorized : null;
        await Assert.ThrowsAsync<CommandException>(() => _kubernetes.PrepareAsync(3));
        await UntilNodesAsync("1 Active, 2 Active, 3 Active");
        await LoseVolumeAsync(4);
        _kubernetes.Failure = _ => null;
        _kubernetes.Changes.Clear();
        await _kubernetes.PrepareAsync(4);
        Assert.Equal(["kv-4", "kv-4-0", "data-kv-4-0", "kv-4-tls"],
            _kubernetes.Changes.Where(change => change.StartsWith("DELETE", StringComparison.Ordinal))
                .Select(change => change.Split('/')[^1]));
        await UntilNodesAsync("1 Active, 2 Active, 3 Active, 5 Expected");

        // A node whose pod has never run can be removed too.
        await _kubernetes.PrepareAsync(3);
        await UntilNodesAsync("1 Active, 2 Active, 3 Active");
        Assert.DoesNotContain("NODE_ID_4", _kubernetes.Secret("kv-cluster").Keys);
        // The job removes the node and its data itself, so its log must not tell the operator to do so.
        Assert.DoesNotMatch("kvctl node remove|delete its data", _kubernetes.Log.ToString());
    }

    private string AddressOf(int ordinal, int port) => $"localhost:{_ports[3 * (ordinal - 1) + port]}";

    private string VolumeOf(int ordinal) => Path.Combine(_home, $"data-{ordinal}");

    private Task StartAsync(int ordinal, CancellationToken cancellationToken = default)
    {
        var tls = Directory.CreateDirectory(Path.Combine(_home, $"tls-{ordinal}")).FullName;
        foreach (var (key, value) in _kubernetes.Secret($"kv-{ordinal}-tls"))
            File.WriteAllText(Path.Combine(tls, key), value);
        var environment = _kubernetes.Secret("kv-cluster");
        string[] arguments =
        [
            $"--NodeId={environment[$"NODE_ID_{ordinal}"]}", $"--DataDirectory={VolumeOf(ordinal)}",
            $"--ClientAddress={AddressOf(ordinal, 0)}", $"--PeerAddress={AddressOf(ordinal, 1)}",
            $"--HttpAddress={AddressOf(ordinal, 2)}", "--ReplaceLostNode=true", "--Tls=required",
            $"--TlsAuthorityFile={tls}/ca.crt", $"--TlsCertificateFile={tls}/tls.crt", $"--TlsKeyFile={tls}/tls.key",
            "--WalSegmentMebibytes=4", "--DiskReserveMebibytes=1",
        ];
        _kubernetes.SetPod(ordinal, "new", isReady: true);
        _kubernetes.AddVolumeClaim(ordinal);
        _servers[ordinal] = _host.Create(KvStoreServerOptionsReader.Read(arguments, new Hashtable(environment)));
        return _servers[ordinal].StartAsync(cancellationToken).WaitAsync(Patiently.Limit, CancellationToken.None);
    }

    private async Task LoseVolumeAsync(int ordinal)
    {
        await _servers[ordinal].DisposeAsync();
        _servers.Remove(ordinal);
        Directory.Delete(VolumeOf(ordinal), recursive: true);
    }

    private async Task RollAsync()
    {
        await Patiently.UntilAsync(() => _servers.Values.All(server => server.NotReadyReason is null), "all are ready");
        await _kubernetes.Hooks.RollAsync(default).WaitAsync(Patiently.Limit);
    }

    private async Task<List<ulong>> ReplicasOfAsync(ulong node) =>
    [
        .. (await _admin.Client.Cluster.MapAsync()).Groups.SelectMany(group => group.Replicas)
            .Where(replica => replica.Node == node && replica.Kind == KvReplicaKind.Voter).Select(each => each.Id),
    ];

    private Task UntilNodesAsync(string expected) => Patiently.UntilAsync(async () => expected == string.Join(", ",
        (await _admin.Client.Cluster.MapAsync()).Nodes.Select(node => $"{node.Id} {node.State}")),
        $"the nodes are {expected}");
}
