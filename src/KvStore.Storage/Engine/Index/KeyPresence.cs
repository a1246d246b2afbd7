namespace KvStore.Storage.Engine.Index;

/// <summary>What a <see cref="KeyIndex"/> knows about a key.</summary>
internal enum KeyPresence
{
    /// <summary>The key is not in memory, so the pages decide.</summary>
    NoEntry,
    /// <summary>The key is in memory, and none of its versions matches.</summary>
    NoVersion,
    Found,
}
