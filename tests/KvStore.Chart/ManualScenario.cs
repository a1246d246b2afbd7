using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Chart;

/// <summary>Runs the commands of docs/operating/kubernetes.md as printed, and checks what each section says.</summary>
internal sealed class ManualScenario(InstalledRelease release, Kubelet kubelet)
{
    private readonly List<string> _times = [];

    private int NodeStarts => kubelet.Pods.Count(pod => pod.IsNode);

    public async Task RunAsync()
    {
        await TimeAsync("install", InstallAsync);
        // ValueChecks reads the kubeconfig file, so it starts only after the installation has rewritten that file.
        var values = ValueChecks.RunAsync();
        await using var app = await release.ConnectAsync("app");
        await app.PutAsync("app/greeting", "hello");
        var load = new CountingLoad(app, "manual", kubelet);
        await TimeAsync("upgrade", UpgradeAsync);
        // The CA rotation mostly waits, so it runs concurrently with the next step.
        await Task.WhenAll(TimeAsync("rotation", RotateAsync), TimeAsync("lost volume", LoseVolumeAsync));
        await TimeAsync("scale up", ScaleUpAsync);
        await TimeAsync("scale down", ScaleDownAsync);
        var summary = await load.StopAsync();
        await values;
        await InstalledRelease.FollowAsync("Restore");
        Check.Equal("hello", (await app.GetAsync("restored/greeting"))?.Value.ToString(), "the restored key");
        Check.Equal(0, kubelet.Pods.Where(pod => pod.IsNode).Sum(pod => pod.Restarts), "unexpected exits of nodes");
        Console.WriteLine($"= {string.Join(", ", _times)}; {summary}");
    }

    public async Task UninstallAsync()
    {
        await InstalledRelease.FollowAsync("Uninstall");
        Check.Equal("master-key", await release.NamesAsync("secrets"), "the remaining secrets");
        Check.Equal("kvstore-backup", await release.NamesAsync("persistentvolumeclaims"), "the remaining volumes");
    }

    private async Task InstallAsync()
    {
        await Definitions.InstallAsync(release.Api, "monitoring.coreos.com", "ServiceMonitor", "PrometheusRule");
        await InstalledRelease.FollowAsync("Install");
        await release.AwaitNodesAsync(1, 2, 3);
        Check.Equal(3, kubelet.ReadyNodes.DistinctBy(pod => Kubelet.ZoneOf(pod.Machine)).Count(), "zones");
        Check.Equal((await release.Api.SecretAsync("kvstore-2-tls"))!["tls.key"].Trim(),
            await Shell.RunAsync("kubectl exec kvstore-2-0 -- find /tls /config /var/run -type f "
                + "'(' -name '*.key' -o -name token ')' -exec cat {} +"), "the keys and tokens that node 2 can read");
        Check.Equal("default kvstore-backup kvstore-node kvstore-renew", await release.NamesAsync("serviceaccounts"),
            "the service accounts that outlive the jobs");
        await MonitoringChecks.RunAsync(release);
    }

    private async Task UpgradeAsync()
    {
        var (token, replicas) = (await TokenAsync(), await ReplicasAsync());
        kubelet.TakeFewestReady();
        await Shell.RunAsync("kubectl create secret generic master-key --from-literal=key=$(openssl rand -base64 32)");
        // The CA rotation needs additional Helm values. To save restarts, this upgrade sets them, and also enables
        // encryption and service accounts.
        var accounts = InstalledRelease.CommandsOf("Sign in with service accounts");
        await Shell.RunAsync($"kubectl create namespace shop; {InstalledRelease.CommandsOf("Upgrade").Single()} "
            + $"{RotationCheck.Values} --set encryption.keySecret=master-key,backup.allowPlaintext=true"
            + " --set 'tls.clients={shop/app}'"
            + accounts[0].Replace(InstalledRelease.Upgrade, ""));
        await Shell.RunAsync(accounts[1]);
        await CheckDeliveryAsync();
        Check.Equal((6, 2), (NodeStarts, kubelet.TakeFewestReady()), "the started pods and the fewest ready ones");
        Check.Equal("2h", await Shell.RunAsync("kubectl exec kvstore-1-0 -- printenv KVSTORE_HistorySecondsKept"),
            "the new setting");
        Check.Equal("/data/KEYRING", await Shell.RunAsync("kubectl exec kvstore-1-0 -- ls /data/KEYRING"),
            "the keyring of an encrypted node");
        Check.Equal(token, await TokenAsync(), "the token");
        Check.That(replicas.SequenceEqual(await ReplicasAsync()), "A restart has moved replicas.");

        async Task<string> TokenAsync() => (await release.Api.SecretAsync("kvstore-cluster"))!["KVSTORE_Token"];
    }

    private async Task RotateAsync()
    {
        await Shell.RunAsync($"""
            {RotationCheck.CreateAuthority}
            kubectl create secret generic kvstore-ca --from-file=ca.crt,ca.key --dry-run=client -o json |
              kubectl patch secret kvstore-ca --patch-file /dev/stdin
            """);
        await RotationCheck.RunAsync(release);
        await CheckDeliveryAsync();
    }

    private async Task CheckDeliveryAsync()
    {
        var original = (await release.Api.SecretAsync("kvstore-client-app"))!;
        var copy = await release.Api.SecretAsync("kvstore-client-app", "/api/v1/namespaces/shop");
        Check.Equal(3, copy!.Intersect(original).Count(), "the current files in the other namespace");
        await ServiceAccountCheck.RunAsync(release.Api);
    }

    private async Task<string> SizesAsync() => string.Join(' ',
        (await release.ListAsync("persistentvolumeclaims?labelSelector=kvstore-release"))
        .Select(claim => claim.Text("spec/resources/requests/storage")));

    private async Task LoseVolumeAsync()
    {
        var lost = (await ReplicasAsync()).Where(replica => replica.Node == 2).ToList();
        // Enlarge the volume claims by hand. The volume that replaces the lost volume must get the new size too.
        foreach (var ordinal in (int[])[1, 2, 3])
            await release.Api.PatchAsync($"{ApiServer.Namespace}/persistentvolumeclaims/data-kvstore-{ordinal}-0",
                new { spec = new { resources = new { requests = new { storage = "30Gi" } } } });
        kubelet.ReadyNodes.Single(pod => pod.Name == "kvstore-2-0").LoseMachine();
        await EvictionCheck.RunAsync(release.Api, () => InstalledRelease.FollowAsync("Replace a lost volume"));
        await Check.UntilAsync(() => NodeStarts == 7 && kubelet.ReadyNodes.Count == 3, "the new pod is ready");
        await Check.UntilAsync(async () => await ReplicasAsync() is var now && !now.Intersect(lost).Any()
            && now.Count(replica => replica is { Node: 2, Kind: KvReplicaKind.Voter }) == lost.Count,
            "node 2 votes with new replicas");
        Check.Equal("30Gi 30Gi 30Gi", await SizesAsync(), "the volumes after a replacement");
    }

    private async Task ScaleUpAsync()
    {
        // One Helm upgrade covers two sections of the manual: "Scale" and "Grow the volumes".
        await Shell.RunAsync(InstalledRelease.CommandsOf("Scale")[0]
            + InstalledRelease.CommandsOf("Grow the volumes").Single().Replace(InstalledRelease.Upgrade, ""));
        await release.AwaitNodesAsync(1, 2, 3, 4, 5);
        await Check.UntilAsync(async () => (await ReplicasAsync()).Count(replica => replica.Node > 3) > 3,
            "the new nodes hold data");
        Check.Equal("40Gi 40Gi 40Gi 40Gi 40Gi", await SizesAsync(), "the volumes after a scale-up");
    }

    private async Task ScaleDownAsync()
    {
        await Shell.RunAsync(InstalledRelease.CommandsOf("Scale")[1]);
        await release.AwaitNodesAsync(1, 2, 3);
        Check.Equal(9, NodeStarts, "the started pods, of which scaling and growing restart none");
        await Check.UntilAsync(async () => await release.NamesAsync("persistentvolumeclaims")
            == "data-kvstore-1-0 data-kvstore-2-0 data-kvstore-3-0 kvstore-backup", "the surplus volumes are deleted");
    }

    private async Task<List<KvReplica>> ReplicasAsync()
    {
        await using var admin = await release.ConnectAsync("admin");
        return [.. (await admin.Cluster.MapAsync()).Groups.SelectMany(group => group.Replicas)];
    }

    private async Task TimeAsync(string step, Func<Task> run)
    {
        var begin = Stopwatch.GetTimestamp();
        Console.WriteLine($"{step} ...");
        await run();
        _times.Add($"{step} {Stopwatch.GetElapsedTime(begin).TotalSeconds:0} s");
    }
}
