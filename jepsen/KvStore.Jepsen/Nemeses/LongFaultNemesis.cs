using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Workloads.Liveness;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Impairs one node for longer than any call or watch may wait, so that the end of the fault cannot hide a hang. The
/// run is extended until the first fault has had its full length.
/// </summary>
internal abstract class LongFaultNemesis : INemesis
{
    /// <summary>The time in which nodes and clients find the leaders before a fault, and again during it.</summary>
    private const double MarginSeconds = 2;
    private const int PreparationsMax = 5;

    public abstract string Name { get; }

    public abstract string Summary { get; }

    public virtual DiskKind Disk => DiskKind.Directory;

    public bool IsUnfinished { get; private set; }

    public TimeSpan FaultIntervalMax => TimeSpan.FromSeconds(1);

    public async Task StrikeAsync(NemesisContext context)
    {
        var victim = context.Some(1)[0];
        using var claim = await context.ClaimAsync(victim);
        var attempts = 0;
        do await context.HoldAsync(MarginSeconds, MarginSeconds);
        while (!context.IsOver && attempts++ < PreparationsMax && await PrepareAsync(context, victim));
        if (context.IsOver) return;
        IsUnfinished = context.Log.All().All(earlier => earlier.Nemesis != Name);
        var fault = context.Log.Begin(Name, $"{Name} node {victim + 1}");
        fault.Node = victim + 1;
        await BeginAsync(context, victim);
        var seconds = ProgressLimits.Under([Name]).Watch.TotalSeconds + MarginSeconds;
        await context.HoldAsync(seconds, seconds);
        await EndAsync(context, victim);
        context.Log.End(fault);
        IsUnfinished = false;
    }

    /// <returns>Whether it had to change the cluster. It is then repeated, because an election may undo it.</returns>
    protected virtual Task<bool> PrepareAsync(NemesisContext context, int victim) => Task.FromResult(false);

    protected abstract Task BeginAsync(NemesisContext context, int victim);

    protected abstract Task EndAsync(NemesisContext context, int victim);
}
