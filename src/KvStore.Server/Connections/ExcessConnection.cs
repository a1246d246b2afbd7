namespace KvStore.Server.Connections;

/// <summary>
/// A connection beyond its port's limit. It is served only so that its client learns the cause, and becomes an ordinary
/// connection if the port has room at a later request. Thread-safe.
/// </summary>
internal sealed class ExcessConnection(ConnectionLimit limit, Action abort)
{
    public ConnectionLimit Limit => limit;

    /// <summary>Whether the connection now counts against the limit. Set under the limit's lock.</summary>
    public bool IsAdmitted { get; set; }

    public void Abort() => abort();
}
