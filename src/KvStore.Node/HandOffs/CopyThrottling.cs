namespace KvStore.Node.HandOffs;

/// <summary>Whether a copy obeys the node's copy rate.</summary>
internal enum CopyThrottling
{
    Limited,
    /// <summary>Callers are waiting. The bytes still count, so later copies are delayed instead.</summary>
    Unlimited,
}
