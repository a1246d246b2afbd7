namespace KvStore.Client.Diagnostics;

/// <summary>The measure by which the lists of a <see cref="KvTopReport"/> are ordered.</summary>
public enum KvTopOrder
{
    /// <summary>Operations per second.</summary>
    Operations = 0,
    /// <summary>Bytes per second.</summary>
    Bytes = 1,
    /// <summary>The time spent waiting for locks.</summary>
    LockWait = 2,
}
