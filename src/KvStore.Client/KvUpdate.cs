using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>
/// An atomic update: a change that the cluster computes from a key's stored value, so that concurrent updates never
/// conflict. Pass it to <see cref="KvUpdateExtensions.UpdateAsync"/>, <see cref="Transactions.KvOperation.Update"/> or
/// <see cref="Transactions.IKvTransactionContext.UpdateAsync"/>. Immutable.
/// </summary>
/// <remarks>
/// <para>
/// Unlike a put, an update keeps the key's lease and TTL unless it is given new ones. If neither the value nor these
/// change, nothing is written. Integers are stored as decimal ASCII text. A refused update fails its whole transaction,
/// and <see cref="KvException.Reason"/> gives the cause.
/// </para>
/// </remarks>
public sealed class KvUpdate
{
    internal KvUpdate(V1.AtomicUpdate message) => Message = message;

    internal V1.AtomicUpdate Message { get; }

    /// <summary>
    /// Adds to an integer. A missing key counts as 0. If the sum lies outside the bounds, the update is refused with
    /// <see cref="KvErrorReason.OutOfBounds"/> and <see cref="KvPreconditionFailedException.CurrentValue"/>.
    /// </summary>
    /// <param name="delta">The amount to add, which may be negative.</param>
    /// <param name="minimum">The lowest permitted sum, or null for no bound.</param>
    /// <param name="maximum">The highest permitted sum, or null for no bound.</param>
    /// <exception cref="KvInvalidArgumentException">The minimum is greater than the maximum.</exception>
    public static KvUpdate Increment(long delta = 1, long? minimum = null, long? maximum = null)
    {
        if (minimum > maximum)
            throw new KvInvalidArgumentException($"The minimum {minimum} is greater than the maximum {maximum}.");
        var increment = new V1.BoundedIncrement { Delta = delta };
        if (minimum is { } lowest) increment.Minimum = lowest;
        if (maximum is { } highest) increment.Maximum = highest;
        return new(new() { Increment = increment });
    }

    /// <summary>Stores an integer if it is less than the stored integer, or if the key does not exist.</summary>
    public static KvUpdate KeepMinimum(long value) => new(new() { KeepMinimum = value });

    /// <summary>Stores an integer if it is greater than the stored integer, or if the key does not exist.</summary>
    public static KvUpdate KeepMaximum(long value) => new(new() { KeepMaximum = value });

    /// <summary>
    /// Treats the updated key as a counter, and stores each value under the counter's next number. A new key consists
    /// of the prefix and the number with 20 digits. The first number is 1, and there are no gaps. A lease or TTL
    /// applies to the new keys. If such a key exists, the update is refused with
    /// <see cref="KvErrorReason.AlreadyExists"/>.
    /// </summary>
    /// <param name="prefix">The prefix of the new keys. The caller must be permitted to read and write it.</param>
    /// <param name="values">The values, at least one.</param>
    /// <exception cref="KvInvalidArgumentException">The prefix is empty, or there is no value.</exception>
    public static KvUpdate NumberedPut(KvBytes prefix, params IEnumerable<KvBytes> values)
    {
        ArgumentNullException.ThrowIfNull(values);
        var put = new V1.NumberedPut { Prefix = Copy(prefix), Values = { values.Select(Copy) } };
        return prefix.Length > 0 && put.Values.Count > 0 ? new(new() { NumberedPut = put })
            : throw new KvInvalidArgumentException("A numbered put needs a prefix and at least one value.");
    }

    /// <summary>
    /// Applies a JSON Patch (RFC 6902) to an existing document. The rest of the document keeps its exact bytes. The
    /// document and the patch are each limited to 1 MiB and 64 levels, and the patch to 1,000 operations.
    /// </summary>
    /// <param name="patch">A JSON array of operations.</param>
    public static KvUpdate JsonPatch(KvBytes patch) => new(new() { JsonPatch = Copy(patch) });

    /// <summary>
    /// Applies a JSON Merge Patch (RFC 7396), and creates the document if the key does not exist. The rest of the
    /// document keeps its exact bytes. The document and the patch are each limited to 1 MiB and 64 levels.
    /// </summary>
    /// <param name="patch">The members to set. A member with the value null is removed.</param>
    public static KvUpdate JsonMergePatch(KvBytes patch) => new(new() { JsonMergePatch = Copy(patch) });

    /// <summary>
    /// Returns a copy of this update that sets a TTL only if it creates the key. The TTL is ignored if the write has a
    /// lease or another TTL.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The TTL is not positive or is too long.</exception>
    public KvUpdate WithInitialTimeToLive(TimeSpan timeToLive) =>
        new(new(Message) { InitialTtlMs = KeyTtl.ToMilliseconds(timeToLive) });

    /// <summary>
    /// Returns a copy of this update whose result has an empty <see cref="Transactions.KvUpdateResult.Value"/>, so that
    /// a small patch does not return a large document.
    /// </summary>
    public KvUpdate WithoutValue() => new(new(Message) { OmitValue = true });

    /// <summary>
    /// Computes the value that this update would give a key, without contacting the cluster. It does not check indexes
    /// or the cluster's limit on values. For a numbered put, the key is the counter.
    /// </summary>
    /// <param name="value">The key's current value.</param>
    /// <exception cref="KvPreconditionFailedException">The update cannot be applied to this value.
    /// <see cref="KvException.Reason"/> gives the cause.</exception>
    /// <exception cref="KvInvalidArgumentException">The patch is malformed.</exception>
    public KvBytes ApplyTo(KvBytes value) => LocalUpdate.ComputeValue(Message, value);

    /// <summary>
    /// Returns a copy of this increment for a stored value that consists of a fixed text prefix (the label) followed by
    /// the integer.
    /// </summary>
    internal KvUpdate WithLabel(KvBytes label) =>
        new(new(Message) { Increment = new(Message.Increment) { Label = Copy(label) } });

    private static ByteString Copy(KvBytes bytes) => ByteString.CopyFrom(bytes.Span);
}
