namespace KvStore.Client.Diagnostics;

/// <summary>The reason why a node is missing from a report.</summary>
public enum KvMissingCause
{
    /// <summary>The call failed for another reason.</summary>
    Failed = 0,
    /// <summary>No connection to the node could be made.</summary>
    Unreachable = 1,
    /// <summary>The node did not respond in time. It may be slow instead of down.</summary>
    TimedOut = 2,
    /// <summary>The node runs an earlier release, which does not support the report.</summary>
    OlderRelease = 3,
    /// <summary>The node refused the caller, although other nodes did not.</summary>
    Denied = 4,
}
