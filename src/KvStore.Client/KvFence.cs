namespace KvStore.Client;

/// <summary>
/// Makes a write conditional on holding a lock. After the lock has been granted to another holder, the servers reject
/// the write with <see cref="KvFencedException"/>.
/// </summary>
/// <param name="Lock">The lock's full name, 1 to 1,024 bytes of UTF-8. It includes the prefix of the client that
/// acquired the lock, so a fence is valid through any client.</param>
/// <param name="Token">The fencing token of the acquisition. It is positive and increases with each
/// acquisition.</param>
public readonly record struct KvFence(string Lock, ulong Token);
