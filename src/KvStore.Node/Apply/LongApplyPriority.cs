namespace KvStore.Node.Apply;

/// <summary>The thread priority of a <see cref="LongApplyWorker"/>.</summary>
internal enum LongApplyPriority
{
    /// <summary>The worker gives way to the requests of other groups.</summary>
    Low,

    /// <summary>For the end of a hand-off, because the writes of the range pause until it is applied.</summary>
    Normal,
}
