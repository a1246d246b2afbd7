using System.Text.Json;
using KvStore.Client.Internal.Edits;
using KvStore.Client.Internal.Values;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>Changes JSON records without erasing the fields that other services have added.</summary>
public static class KvEditExtensions
{
    /// <summary>
    /// Reads a JSON value, passes it to a function, and stores what the function has changed. The key keeps its TTL,
    /// its lease and the fields that <typeparamref name="T"/> does not declare. This overload runs a transaction of its
    /// own, so the function can run several times.
    /// </summary>
    /// <returns>The function's result, or the default of <typeparamref name="T"/> if the key is missing.</returns>
    /// <exception cref="KvSerializationException">
    /// The value is not a <typeparamref name="T"/> in JSON, or it is unclear which element of an edited array keeps an
    /// undeclared field. Nothing was written.
    /// </exception>
    public static Task<T?> EditAsync<T>(this IKvOperations keys, KvBytes key, Func<T, T> edit,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keys);
        return keys.RunAsync(transaction => RunAsync(transaction, keys.Serializer, key, edit, cancellationToken),
            cancellationToken);
    }

    /// <summary>Edits a JSON value in a transaction, and keeps the fields that the type does not declare.</summary>
    /// <inheritdoc cref="EditAsync{T}(IKvOperations, KvBytes, Func{T, T}, CancellationToken)"/>
    public static Task<T?> EditAsync<T>(this IKvTransactionContext transaction, KvBytes key, Func<T, T> edit,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return RunAsync(transaction, transaction.Serializer, key, edit, cancellationToken);
    }

    /// <summary>Edits a JSON value with this client's prefix and serializer, in a transaction of any view.</summary>
    /// <inheritdoc cref="EditAsync{T}(IKvOperations, KvBytes, Func{T, T}, CancellationToken)"/>
    public static async Task<T?> EditAsync<T>(this IKvOperations keys, IKvTransactionContext transaction, KvBytes key,
        Func<T, T> edit, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keys);
        var joined = await keys.JoinAsync(transaction, cancellationToken).ConfigureAwait(false);
        return await RunAsync(joined, keys.Serializer, key, edit, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<T?> RunAsync<T>(IKvTransactionContext transaction, IKvSerializer serializer, KvBytes key,
        Func<T, T> edit, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(edit);
        if (await transaction.GetAsync(key, cancellationToken).ConfigureAwait(false) is not { } entry) return default;

        var value = TypedValues.Deserialize<T>(serializer, entry).Value;
        var before = Trace(serializer, key, value);
        value = edit(value);
        var edited = Merge(entry, before, Trace(serializer, key, value));

        // An entry with revision 0 is an earlier write of this transaction, which may keep a TTL without showing it.
        var mayExpire = entry is { Lease.IsNone: true } and ({ TimeToLive: not null } or { ModRevision: 0 });
        transaction.Put(key, edited, new KvWriteOptions { Lease = entry.Lease, KeepTimeToLive = mayExpire });
        return value;
    }

    /// <summary>Serializes a value. Only a JSON contract shows which object each part was written from.</summary>
    private static ModelNode Trace<T>(IKvSerializer? serializer, KvBytes key, T value)
    {
        var root = new ModelNode(Parse(key, TypedValues.Serialize(serializer, key, value)));
        if ((serializer ?? KvJsonSerializer.Default) is KvJsonSerializer json && !TypedValues.BypassesSerializer<T>())
            ObjectIdentity.Attach(root, value, json.GetTypeInfo<T>());
        return root;
    }

    private static KvBytes Merge(KvEntry stored, ModelNode before, ModelNode after)
    {
        try
        {
            return JsonEdit.Apply(Parse(stored.Key, stored.Value), before, after);
        }
        catch (UnclearElementException e)
        {
            throw new KvSerializationException(
                $"The edit of the key '{stored.Key}' is refused, because it is unclear which array element keeps the "
                + $"field '{e.Message}', which the type does not read. Give the elements a [JsonExtensionData] "
                + "property, which copies keep. Or change the elements instead of copying them, and remove and add "
                + "elements in separate edits. See the upgrade steps of 0.10.0.", stored.Key);
        }
    }

    private static JsonElement Parse(KvBytes key, KvBytes value)
    {
        try
        {
            using var document = JsonDocument.Parse(value.Memory);
            return document.RootElement.Clone();
        }
        catch (JsonException e)
        {
            throw new KvSerializationException(
                $"The value of the key '{key}' cannot be edited, because it is not JSON. Use a get and a put.", key, e);
        }
    }
}
