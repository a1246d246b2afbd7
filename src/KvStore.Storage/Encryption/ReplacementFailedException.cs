namespace KvStore.Storage.Encryption;

/// <summary>
/// A file was replaced with a copy that has another key, but it is unknown which of them would survive a crash. Like a
/// failed sync, this is fatal for the process.
/// </summary>
public sealed class ReplacementFailedException(string path, Exception cause)
    : IOException($"the replacement of {path} cannot be made durable: {cause.Message}", cause);
