namespace KvStore.Client.Internal.Sessions;

/// <summary>Where a write gets the id that makes it safe to retry after an unknown outcome.</summary>
internal enum WriteIdSource
{
    /// <summary>The client opens a session in each group.</summary>
    Sessions,

    /// <summary>The call invoker adds the id, and adds the same one to a retry.</summary>
    Invoker,

    /// <summary>Writes have no id, so a write with an unknown outcome fails.</summary>
    None,
}
