namespace KvStore.Client.Internal.Values;

/// <summary>
/// Converts typed values with a serializer, and reports its failures with the key. The types that convert implicitly
/// to <see cref="KvBytes"/> bypass the serializer, because a put of such a value binds to the untyped method.
/// </summary>
internal static class TypedValues
{
    public static bool BypassesSerializer<T>() =>
        typeof(T) == typeof(string) || typeof(T) == typeof(byte[]) || typeof(T) == typeof(KvBytes)
        || typeof(T) == typeof(ReadOnlyMemory<byte>) || typeof(T) == typeof(Memory<byte>) || typeof(T) == typeof(KvKey);

    /// <exception cref="KvSerializationException">The serializer failed.</exception>
    public static KvBytes Serialize<T>(IKvSerializer? serializer, KvBytes key, T value)
    {
        if (value is null) throw new ArgumentNullException(nameof(value), "A value cannot be null. Delete the key.");
        // The declared type selects the encoding, because a reader knows only the declared type and not the runtime
        // type.
        if (typeof(T) == typeof(string)) return (string)(object)value;
        if (typeof(T) == typeof(byte[])) return (byte[])(object)value;
        if (typeof(T) == typeof(KvBytes)) return (KvBytes)(object)value;
        if (typeof(T) == typeof(ReadOnlyMemory<byte>)) return (ReadOnlyMemory<byte>)(object)value;
        if (typeof(T) == typeof(Memory<byte>)) return (Memory<byte>)(object)value;
        if (typeof(T) == typeof(KvKey)) return (KvKey)(object)value;
        try
        {
            return (serializer ?? KvJsonSerializer.Default).Serialize(value);
        }
        catch (Exception e)
        {
            var target = key.Length > 0 ? $" for the key '{key}'" : "";
            throw new KvSerializationException($"The {typeof(T)}{target} cannot be serialized: {e.Message}", key, e);
        }
    }

    /// <exception cref="KvSerializationException">The value is not a <typeparamref name="T"/>.</exception>
    public static KvEntry<T> Deserialize<T>(IKvSerializer? serializer, KvEntry entry)
    {
        T? value;
        try
        {
            value = ValueOf<T>(serializer, entry.Value);
        }
        catch (Exception e)
        {
            throw Unreadable<T>(entry.Key, e.Message, e);
        }
        return new KvEntry<T>(entry.Key, value ?? throw Unreadable<T>(entry.Key, "The value is null.", null),
            entry.CreateRevision, entry.ModRevision, entry.Version, entry.Lease) { TimeToLive = entry.TimeToLive };
    }

    public static async ValueTask<KvEntry<T>?> ReadAsync<T>(IKvSerializer? serializer, ValueTask<KvEntry?> read) =>
        await read.ConfigureAwait(false) is { } entry ? Deserialize<T>(serializer, entry) : null;

    public static async Task<IReadOnlyList<KvEntry<T>?>> ReadAsync<T>(IKvSerializer? serializer,
        Task<IReadOnlyList<KvEntry?>> read) =>
        [.. (await read.ConfigureAwait(false))
            .Select(entry => entry is { } found ? Deserialize<T>(serializer, found) : null)];

    public static async ValueTask<T?> ReadValueAsync<T>(IKvSerializer? serializer, ValueTask<KvEntry?> read) =>
        await read.ConfigureAwait(false) is { } entry ? Deserialize<T>(serializer, entry).Value : default;

    /// <exception cref="KvInvalidArgumentException">The scan would return no values.</exception>
    public static KvScanOptions? RequireValues(KvScanOptions? options) => options?.Content == KvScanContent.KeysOnly
        ? throw new KvInvalidArgumentException("A typed scan needs the values. Use an untyped scan for KeysOnly.")
        : options;

    private static T? ValueOf<T>(IKvSerializer? serializer, KvBytes bytes)
    {
        if (typeof(T) == typeof(string)) return (T)(object)bytes.ToString();
        if (typeof(T) == typeof(byte[])) return (T)(object)bytes.ToArray();
        if (typeof(T) == typeof(KvBytes)) return (T)(object)bytes;
        if (typeof(T) == typeof(ReadOnlyMemory<byte>)) return (T)(object)bytes.Memory;
        if (typeof(T) == typeof(Memory<byte>)) return (T)(object)bytes.ToArray().AsMemory();
        if (typeof(T) == typeof(KvKey)) return (T)(object)KvKey.Parse(bytes);
        return (serializer ?? KvJsonSerializer.Default).Deserialize<T>(bytes);
    }

    private static KvSerializationException Unreadable<T>(KvBytes key, string reason, Exception? inner) =>
        new($"The value{(key.Length > 0 ? $" of the key '{key}'" : "")} cannot be deserialized as {typeof(T)}: "
            + reason, key, inner);
}
