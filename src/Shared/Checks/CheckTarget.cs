namespace KvStore.Shared.Checks;

/// <summary>A running store to check. The type is not a record, so that ToString cannot reveal the password.</summary>
internal sealed class CheckTarget
{
    /// <summary>The addresses, separated by commas.</summary>
    public required string Endpoints { get; init; }

    /// <summary>The prefix below which a check through the etcd API writes, or null for KvStore's own API.</summary>
    public string? EtcdPrefix { get; init; }

    /// <summary>The timeout of the calls that prepare the check.</summary>
    public required TimeSpan Timeout { get; init; }

    public string? AuthorityFile { get; init; }

    public string? CertificateFile { get; init; }

    public string? KeyFile { get; init; }

    public string? User { get; init; }

    public string? Password { get; init; }

    public string? TokenFile { get; init; }
}
