namespace KvStore.Node.Transactions;

/// <summary>Whether the caller's command could run as a plain write of the coordinator's group.</summary>
internal enum Locality
{
    /// <summary>A part lies in another group, or apply has already refused the plain write.</summary>
    Remote,

    /// <summary>All known parts are local, but a remote one was predicted, and may still follow.</summary>
    PredictedRemote,

    /// <summary>All known parts are local, and no remote one was predicted.</summary>
    Local,
}
