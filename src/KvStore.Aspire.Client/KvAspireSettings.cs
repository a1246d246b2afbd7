namespace KvStore.Aspire.Client;

/// <summary>
/// Settings of the Aspire client integration. They are read from the configuration section
/// <c>Aspire:KvStore:Client</c>, and then from its subsection with the name of the connection.
/// </summary>
public sealed class KvAspireSettings
{
    /// <summary>
    /// The connection string. An entry in <c>ConnectionStrings</c> with the name of the connection overrides the value
    /// from the configuration section.
    /// </summary>
    public string? ConnectionString { get; set; }

    /// <summary>Whether to omit the health check.</summary>
    public bool DisableHealthChecks { get; set; }

    /// <summary>Whether to omit the client's spans from OpenTelemetry tracing.</summary>
    public bool DisableTracing { get; set; }

    /// <summary>Whether to omit the client's meter from OpenTelemetry metrics.</summary>
    public bool DisableMetrics { get; set; }
}
