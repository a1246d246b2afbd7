namespace KvStore.Client;

/// <summary>
/// Converts typed values to bytes and back. Set it in <see cref="KvClientOptions.Serializer"/>. An implementation must
/// be thread-safe, and may throw any exception, which the client wraps in a <see cref="KvSerializationException"/>.
/// </summary>
/// <remarks>
/// Strings, byte arrays, memory, <see cref="KvBytes"/> and <see cref="KvKey"/> never reach the serializer. They are
/// stored as they are, so typed and untyped calls agree about them.
/// </remarks>
public interface IKvSerializer
{
    /// <summary>Returns the bytes of a value, which is not null.</summary>
    KvBytes Serialize<T>(T value);

    /// <summary>Returns the value that the bytes represent. The client reports null as an error.</summary>
    T? Deserialize<T>(KvBytes bytes);
}
