namespace KvStore.Storage.Engine;

/// <summary>What a write does to a key whose version is <see cref="ulong.MaxValue"/>.</summary>
public enum VersionOverflow : byte
{
    /// <summary>
    /// The version wraps to 0. This is required as long as replicas of an older release, which always wraps, may apply
    /// the log.
    /// </summary>
    Wrap,
    /// <summary>The version stays at the maximum.</summary>
    Saturate,
}
