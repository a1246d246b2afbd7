namespace KvStore.Storage.Encryption;

/// <summary>
/// A key that the data directory needs is missing or invalid. It is not an <see cref="IOException"/>, so that no caller
/// can mistake it for corruption.
/// </summary>
public sealed class EncryptionKeyException(string message) : Exception(message);
