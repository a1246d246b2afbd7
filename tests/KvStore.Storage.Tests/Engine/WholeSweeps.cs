using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

internal static class WholeSweeps
{
    /// <summary>
    /// Finishes the active log sweep, if there is one, and then runs one whole sweep. Stops early if the sweep is
    /// blocked, for example because it needs a newer checkpoint. Returns false if no step was possible.
    /// </summary>
    public static bool Reclaim(this GroupStore store)
    {
        var (sweep, hasAdvanced) = (store.LogSweep, false);
        for (var left = sweep.IsActive ? 2 : 1; left > 0 && sweep.Step() != SweepOutcome.Blocked; hasAdvanced = true)
            if (!sweep.IsActive) left--;
        return hasAdvanced;
    }
}
