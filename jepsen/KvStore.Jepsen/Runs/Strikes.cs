using KvStore.Jepsen.Nemeses;

namespace KvStore.Jepsen.Runs;

/// <summary>Repeatedly injects the faults of one nemesis, with pauses, until the run is over.</summary>
internal static class Strikes
{
    private static readonly TimeSpan CalmMin = TimeSpan.FromMilliseconds(200);
    // One fault in this many is injected without waiting for the cluster to recover from the previous fault.
    private const int SettledOf = 3;

    public static async Task RunAsync(INemesis nemesis, Battlefield field)
    {
        while (!field.IsOver)
        {
            if (field.Random.Next(SettledOf) != 0) await field.SettleAsync().ConfigureAwait(false);
            await field.HoldAsync(CalmMin.TotalSeconds, nemesis.CalmMax.TotalSeconds).ConfigureAwait(false);
            if (!field.IsOver) await nemesis.StrikeAsync(field).ConfigureAwait(false);
        }
    }
}
