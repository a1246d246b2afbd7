namespace KvStore.Linearizability;

/// <summary>
/// The outcome of an operation as its client saw it. If in doubt, a client records <see cref="Unknown"/>.
/// </summary>
public enum Outcome
{
    /// <summary>The operation may take effect once, at any time after its call, or never.</summary>
    Unknown,

    /// <summary>
    /// The operation took effect exactly once, between its call and its return, with the recorded result.
    /// </summary>
    Completed,

    /// <summary>The operation definitely had no effect and never will.</summary>
    Failed,
}
