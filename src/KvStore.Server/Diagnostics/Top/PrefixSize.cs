using KvStore.Server.Telemetry;

namespace KvStore.Server.Diagnostics.Top;

/// <summary>The estimated number and size of the keys with a prefix.</summary>
internal sealed class PrefixSize(TruncatedKey prefix)
{
    public TruncatedKey Prefix => prefix;

    public double Keys { get; set; }

    public double Bytes { get; set; }
}
