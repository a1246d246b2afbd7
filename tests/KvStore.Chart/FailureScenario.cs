namespace KvStore.Chart;

/// <summary>
/// Tests failures that the manual's commands do not cover, such as a failed upgrade. These tests are slow, so they run
/// only with the option --full.
/// </summary>
internal sealed class FailureScenario(ApiServer api, InstalledRelease release, Kubelet kubelet)
{
    public async Task RunAsync()
    {
        await using (var app = await release.ConnectAsync("app"))
        {
            var load = new CountingLoad(app, "failures", kubelet);
            await Shell.RunAsync($"{InstalledRelease.Upgrade} --set replicas=4");
            await release.AwaitNodesAsync(1, 2, 3, 6);
            await RollBackAsync();
            Console.WriteLine($"= a reused ordinal, a failed upgrade and a rollback: {await load.StopAsync()}");
        }
        await RenewAsync();
        await ReinstallAsync();
        await LoseAllVolumesAsync();
    }

    private async Task RollBackAsync()
    {
        kubelet.TakeFewestReady();
        await Shell.RefusedAsync($"{InstalledRelease.Upgrade} --set settings.Misspelt=1", "kvstore-roll");
        await Shell.RunAsync("helm rollback kvstore");
        Check.Equal(3, kubelet.TakeFewestReady(), "the fewest ready nodes of four");
        await release.AwaitNodesAsync(1, 2, 3, 6);
    }

    private async Task RenewAsync()
    {
        await api.PatchAsync($"{ApiServer.Namespace}/secrets/kvstore-client-app",
            new { stringData = new Dictionary<string, string> { ["tls.crt"] = "unusable" } });
        await Shell.RunAsync("""
            kubectl create job renew --from=cronjob/kvstore-renew
            kubectl wait job/renew --for=condition=Complete --timeout=2m
            """);
        await using var app = await release.ConnectAsync("app");
    }

    private async Task ReinstallAsync()
    {
        await UninstallAsync();
        await Shell.RunAsync(InstalledRelease.CommandsOf("Install").First(line => line.StartsWith("helm "))
            + " --set replicas=4,encryption.keySecret=master-key,backup.allowPlaintext=true");
        await using var app = await release.ConnectAsync("app");
        Check.Equal("hello", (await app.GetAsync("app/greeting"))?.Value.ToString(), "a key after the reinstallation");
    }

    private async Task LoseAllVolumesAsync()
    {
        var logs = kubelet.ReadyNodes.ToDictionary(pod => pod.Log, pod => File.ReadAllText(pod.Log).Length);
        await Shell.RunAsync("""
            kubectl delete pvc -l app.kubernetes.io/component=node --wait=false
            kubectl delete pod -l app.kubernetes.io/component=node
            """);
        await Check.UntilAsync(
            () => logs.All(log => File.ReadAllText(log.Key)[log.Value..].Contains("Waiting to join the cluster")),
            "all nodes wait for the lost cluster");
        Check.Equal(0, kubelet.ReadyNodes.Count, "the ready nodes");
    }

    private async Task UninstallAsync()
    {
        await Shell.RunAsync("helm uninstall kvstore");
        await Check.UntilAsync(() => kubelet.Pods.All(pod => pod.HasStopped || pod.Component == "job"),
            "the pods have stopped");
    }
}
