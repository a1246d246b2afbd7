using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads;

/// <summary>
/// Applies the definition of linearizability directly: some order of the operations that respects real time must
/// explain every response.
/// </summary>
internal static class BruteForce
{
    /// <param name="entries">
    /// A short history. The search ignores failed operations, and may leave out operations with an unknown outcome.
    /// </param>
    /// <param name="start">The initial state.</param>
    /// <param name="step">Returns the state after an operation, or null if its response is impossible.</param>
    public static bool IsLinearizable<TState>(IReadOnlyList<Entry> entries, TState start,
        Func<TState, Entry, TState?> step) where TState : class =>
        CanPlace([.. entries.Where(e => e.Outcome != Outcome.Failed)], start, step);

    private static bool CanPlace<TState>(IReadOnlyList<Entry> rest, TState state, Func<TState, Entry, TState?> step)
        where TState : class
    {
        if (rest.All(e => e.Outcome == Outcome.Unknown)) return true;
        foreach (var next in rest)
        {
            if (rest.Any(other => other.Outcome == Outcome.Completed && other.Return < next.Call)) continue;
            if (step(state, next) is { } after
                && CanPlace([.. rest.Where(e => !ReferenceEquals(e, next))], after, step))
                return true;
        }

        return false;
    }
}
