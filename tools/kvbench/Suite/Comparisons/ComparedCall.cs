namespace KvStore.Bench.Suite.Comparisons;

/// <summary>A kind of request to KvStore, which each caller sends on its own connection.</summary>
/// <param name="LoadAsync">Creates the load for a node of a release, or of this checkout if that is null.</param>
internal sealed record ComparedCall(string Name, Func<ComparedStores, int, Checkout?, Task<MeasuredLoad>> LoadAsync)
{
    public static readonly ComparedCall
        HttpGet = new("an HTTP get", async (s, node, release) => s.Gets(await s.HttpAsync(node, release))),
        HttpPut = new("an HTTP put", async (s, node, release) => s.Puts(await s.HttpAsync(node, release))),
        SdkGet = new("an SDK get", async (s, _, release) => s.Gets(await s.SdkAsync(release))),
        SdkPut = new("an SDK put", async (s, _, release) => s.Puts(await s.SdkAsync(release))),
        UnaryPut = new("a unary put", (s, node, release) => s.UnaryPutsAsync(node, release));

    /// <summary>Compares this checkout's servers with the baseline's in alternating pairs, with one client.</summary>
    public async Task<TargetResult> CompareReleasesAsync(ComparedStores stores, int node, Checkout baseline)
    {
        var (ours, theirs) = (await LoadAsync(stores, node, null), await LoadAsync(stores, node, baseline));
        await MeasuredLoad.MeasureInPairsAsync(stores.Workspace, stores.Callers, ours, theirs);
        var route = node == ComparedStores.Leader ? "to the leader" : "through a follower";
        return RatioTarget.Cpu($"{Name} {route}, against {baseline.Name}", CheckoutComparison.RatioMax)
            .Of(ours, theirs);
    }
}
