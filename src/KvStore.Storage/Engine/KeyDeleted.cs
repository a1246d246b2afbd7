namespace KvStore.Storage.Engine;

/// <summary>Receives one key of a deleted interval. It must not read or write the range.</summary>
/// <param name="key">The key, which is valid only during the call.</param>
/// <param name="sub">The number of the key's tombstone within its revision.</param>
/// <param name="before">The key's state before the delete.</param>
public delegate void KeyDeleted(ReadOnlySpan<byte> key, uint sub, in KeyState before);
