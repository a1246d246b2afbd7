namespace KvStore.Storage.Engine.Index;

/// <summary>The result of looking up a key in a <see cref="KeyIndex"/>.</summary>
internal enum KeyPresence
{
    /// <summary>The key is not in memory, so the caller must search the index pages.</summary>
    NoEntry,
    /// <summary>The key is in memory, and none of its versions matches.</summary>
    NoVersion,
    Found,
}
