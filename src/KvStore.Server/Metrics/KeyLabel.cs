using Google.Protobuf;

namespace KvStore.Server.Metrics;

/// <summary>A label's value that names keys. <see cref="VisibleMetrics"/> shows it only to their readers.</summary>
/// <param name="Prefix">The prefix that a caller must be permitted to read.</param>
internal sealed record KeyLabel(string Text, string Keyspace, ByteString Prefix)
{
    /// <summary>The text for other callers, or null for an alias.</summary>
    public string? Substitute { get; init; }

    public override string ToString() => Text;
}
