namespace KvStore.Linearizability;

/// <summary>The conclusion of a check. Only <see cref="Linearizable"/> is a pass.</summary>
public enum Verdict
{
    /// <summary>
    /// The check could not decide part of the history, for example because it reached a memory, step or time limit, and
    /// found no violation in the rest. This is not a pass.
    /// </summary>
    Unknown,

    /// <summary>There is an order of the operations that explains every result and respects real time.</summary>
    Linearizable,

    /// <summary>
    /// No order explains every result and respects real time, so the store returned an incorrect result.
    /// </summary>
    NotLinearizable,
}
