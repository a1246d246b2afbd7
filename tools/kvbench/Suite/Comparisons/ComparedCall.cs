namespace KvStore.Bench.Suite.Comparisons;

/// <summary>A kind of request to KvStore, which each caller sends on its own connection.</summary>
/// <param name="LoadAsync">Creates the load for a node of a release, or of this checkout if that is null.</param>
internal sealed record ComparedCall(string Name, Func<ComparedStores, int, Checkout?, Task<MeasuredLoad>> LoadAsync)
{
    public static readonly ComparedCall
        HttpGet = new("an HTTP get", async (s, node, release) => s.Gets(await s.HttpAsync(node, release))),
        HttpPut = new("an HTTP put", async (s, node, release) => s.Puts(await s.HttpAsync(node, release))),
        SdkGet = new("an SDK get", async (s, _, release) => s.Gets(await s.SdkAsync(s.Callers, release))),
        SdkPut = new("an SDK put", async (s, _, release) => s.Puts(await s.SdkAsync(s.Callers, release))),
        UnaryPut = new("a unary put", (s, node, release) => s.UnaryPutsAsync(node, release)),
        EtcdUpdate = new("an etcd update",
            async (s, node, release) => await s.UpdatesAsync((await s.HttpAsync(node, release)).Servers, node));

    /// <summary>Compares this checkout's servers with the baseline's in alternating pairs, with one client.</summary>
    public async Task<List<TargetResult>> CompareReleasesAsync(ComparedStores stores, int node, Checkout? baseline,
        double cpuMax, double? p99Max)
    {
        var loads = $"{Name} {(node == ComparedStores.Leader ? "to the leader" : "through a follower")}, against "
            + Checkout.NameOf(baseline);
        List<RatioTarget> targets = [RatioTarget.Cpu(loads, cpuMax)];
        if (p99Max is { } limit) targets.Add(RatioTarget.P99(loads, limit));
        if (baseline is null) return targets.ConvertAll(target => target.Without("--against"));
        var (ours, theirs) = (await LoadAsync(stores, node, null), await LoadAsync(stores, node, baseline));
        await MeasuredLoad.MeasureInPairsAsync(stores.Workspace, stores.Callers, ours, theirs);
        return targets.ConvertAll(target => target.Of(ours, theirs));
    }
}
