namespace KvStore.Node.HandOffs;

/// <summary>Whether a copy obeys the node's copy rate.</summary>
internal enum CopyThrottling
{
    Limited,
    /// <summary>
    /// The copy is not throttled, because callers are waiting for it. Its bytes still count against the rate, so later
    /// copies are delayed instead.
    /// </summary>
    Unlimited,
}
