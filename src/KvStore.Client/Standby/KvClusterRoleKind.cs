namespace KvStore.Client.Standby;

/// <summary>Whether a cluster accepts writes.</summary>
public enum KvClusterRoleKind
{
    /// <summary>The cluster accepts writes.</summary>
    Primary = 0,

    /// <summary>The cluster follows a continuous backup, and serves only stale reads.</summary>
    Standby = 1,

    /// <summary>The cluster was closed to writes, and serves only reads.</summary>
    ReadOnly = 2,

    /// <summary>The cluster is a standby whose promotion has begun.</summary>
    Promoting = 3,
}
