namespace KvStore.Chart;

/// <summary>
/// Checks the disruption budget: while one of three node pods is Pending, neither of the other two may be evicted,
/// whether it is ready or not.
/// </summary>
internal static class EvictionCheck
{
    private const string Pod = $"{ApiServer.Namespace}/pods/kvstore-1-0";

    private const string Evict = $$"""
        echo '{ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": "kvstore-1-0" } }' |
          kubectl create --raw '{{Pod}}/eviction?dryRun=All' -f -
        """;

    public static async Task RunAsync(ApiServer api, Func<Task> deleteOtherPod)
    {
        await Shell.RunAsync("kubectl cordon -l kubernetes.io/hostname");
        await deleteOtherPod();
        await Check.UntilAsync(async () => await HealthyAsync() == 2, "the budget counts two pods");
        await Shell.RefusedAsync(Evict, "disruption budget");
        // Mark the pod as not ready. Its eviction must still be refused, because the replicas of an unready node may
        // still vote.
        await ReportReadyAsync("False");
        await Check.UntilAsync(async () => await HealthyAsync() == 1, "the budget counts one pod");
        await Shell.RefusedAsync(Evict, "disruption budget");
        await ReportReadyAsync("True");
        await Shell.RunAsync("kubectl uncordon -l kubernetes.io/hostname");

        async Task<int?> HealthyAsync() => (int?)(await api.FindAsync(
            "/apis/policy/v1/namespaces/kvstore/poddisruptionbudgets/kvstore")).At("status/currentHealthy");

        Task ReportReadyAsync(string status) => api.PatchAsync($"{Pod}/status",
            new { status = new { conditions = new[] { new { type = "Ready", status } } } });
    }
}
