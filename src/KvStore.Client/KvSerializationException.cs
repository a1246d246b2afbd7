namespace KvStore.Client;

/// <summary>
/// A typed value could not be serialized or deserialized. The inner exception is the serializer's. Nothing was written.
/// </summary>
public sealed class KvSerializationException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvSerializationException(string message, KvBytes key, Exception? inner = null)
        : base(message, KvOutcome.NotApplied, inner) => Key = key;

    /// <summary>The key of the value, or empty if the value was serialized without a key.</summary>
    public KvBytes Key { get; }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
