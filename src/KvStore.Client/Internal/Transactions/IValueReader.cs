namespace KvStore.Client.Internal.Transactions;

/// <summary>A reader that can do less work for a caller that ignores the metadata of an entry.</summary>
internal interface IValueReader
{
    /// <summary>Reads a key. Only the key and the value of the result are valid.</summary>
    ValueTask<KvEntry?> GetWithoutMetadataAsync(KvBytes key, CancellationToken cancellationToken);

    /// <summary>Reads a key from any reader. Only the key and the value of the result are valid.</summary>
    static ValueTask<KvEntry?> ReadAsync(IKvReader reader, KvBytes key, CancellationToken cancellationToken) =>
        reader is IValueReader values
            ? values.GetWithoutMetadataAsync(key, cancellationToken) : reader.GetAsync(key, cancellationToken);
}
