namespace KvStore.Client;

/// <summary>
/// Makes a write conditional on holding a lock. After the lock has been granted to another holder, the servers reject
/// the write with <see cref="KvFencedException"/>.
/// </summary>
/// <param name="Lock">The lock's name, 1 to 1,024 bytes of UTF-8.</param>
/// <param name="Token">The fencing token of the acquisition. It is positive and increases with each
/// acquisition.</param>
public readonly record struct KvFence(string Lock, ulong Token);
