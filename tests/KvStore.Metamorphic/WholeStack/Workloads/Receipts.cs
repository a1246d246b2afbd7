using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Checks that writes apply exactly once. Each write increments a key of its own, which must end as 1 if the write was
/// acknowledged, be absent if it was refused, and be at most 1 if its outcome was unknown.
/// </summary>
internal sealed class Receipts(StackWorld world, string name)
{
    private readonly Dictionary<string, KvException?> _outcomes = [];
    private int _count;

    public string NewKey() => $"{world.Random.Pick(Workload.Zones)}/{name}/{_count++}";

    public void Record(string key, KvException? error) => _outcomes.Add(key, error);

    public async Task CheckAsync(KvClient client)
    {
        var stored = await client.ScanAsync(KvRange.All).ToDictionaryAsync(entry => entry.KeyText);
        foreach (var (key, error) in _outcomes)
        {
            var times = stored.TryGetValue(key, out var entry) ? entry.ValueText : "0";
            if ((error, times) is not ((null or { OutcomeUnknown: true }, "1") or (not null, "0")))
                world.Findings.Report("exactly once", $"the write of {key} was applied {times} times, but it "
                    + (error is null ? "succeeded" : $"failed as {error.Outcome}: {error.Message}"));
        }
    }
}
