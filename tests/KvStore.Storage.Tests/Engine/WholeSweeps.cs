using KvStore.Storage.Engine;

namespace KvStore.Storage.Tests.Engine;

internal static class WholeSweeps
{
    /// <summary>
    /// Completes the active sweep and runs another, as far as the last checkpoint allows. Returns false if no step was
    /// possible.
    /// </summary>
    public static bool Reclaim(this GroupStore store)
    {
        var (sweep, hasAdvanced) = (store.LogSweep, false);
        for (var left = sweep.IsActive ? 2 : 1; left > 0 && sweep.Step() != SweepOutcome.Blocked; hasAdvanced = true)
            if (!sweep.IsActive) left--;
        return hasAdvanced;
    }
}
