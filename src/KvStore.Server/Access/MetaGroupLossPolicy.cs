namespace KvStore.Server.Access;

/// <summary>How a node handles a call when it has lost contact with the meta group.</summary>
internal enum MetaGroupLossPolicy
{
    /// <summary>The call fails, and the caller should try another node or retry later.</summary>
    Unavailable,
    /// <summary>
    /// The last known users apply. This is for diagnostic calls that access no keys and change nothing.
    /// </summary>
    UseLastKnownUsers,
    /// <summary>A node certificate is required. This is for recovery from a permanent loss of the meta group.</summary>
    NodeCertificateOnly,
}
