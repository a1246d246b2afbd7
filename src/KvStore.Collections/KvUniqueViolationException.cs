using KvStore.Client;

namespace KvStore.Collections;

/// <summary>
/// Two records would have the same value in a unique index or in the primary key. The call has written nothing, so the
/// body of a transaction may catch this exception and continue. The cluster checks its indexes only when a transaction
/// commits. <c>RunAsync</c> then throws this exception if the body has stored a record through a collection.
/// </summary>
/// <param name="message">The message.</param>
/// <param name="index">The name of the index, or null for the primary key.</param>
/// <param name="values">The values of the fields.</param>
public sealed class KvUniqueViolationException(string message, string? index, IReadOnlyList<KvKeyPart> values)
    : Exception(message)
{
    /// <summary>The name of the index, or null for the primary key.</summary>
    public string? Index { get; } = index;

    /// <summary>
    /// The values of the fields that the two records share. The cluster reports them as JSON values, so times and
    /// GUIDs are strings. After a failed build, only the message has them. With <see cref="KvTransport.Unary"/>, the
    /// list is also empty if the values exceed about 2 KiB. For an index of a
    /// <see cref="KvTenantCollection{T}"/>, the first value is the tenant.
    /// </summary>
    public IReadOnlyList<KvKeyPart> Values { get; } = values;
}
