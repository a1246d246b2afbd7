namespace KvStore.Storage.Engine;

/// <summary>What a write does to a key whose version is <see cref="ulong.MaxValue"/>.</summary>
public enum VersionOverflow : byte
{
    /// <summary>The version becomes 0. Required while replicas of a release that does so may apply the log.</summary>
    Wrap,
    /// <summary>The version stays at the maximum.</summary>
    Saturate,
}
