using Google.Protobuf;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// The keys by which the writes of a named session were routed. A retry is routed by the same key, so after a split
/// only a part that contains one of them needs the session. The keys of acknowledged writes are kept too, because a
/// delayed duplicate of such a write must still be refused. The default value is <see cref="Unknown"/>.
/// </summary>
/// <param name="Packed">Each key after one byte with its length, or null if the keys are unknown.</param>
internal readonly record struct RoutingKeys(ByteString? Packed)
{
    /// <summary>Beyond this size the keys become unknown. It must never change, because replicas must agree.</summary>
    private const int BytesMax = 256;

    public static RoutingKeys None => new(ByteString.Empty);

    /// <summary>Stands for any keys, so that both parts of a split keep the session.</summary>
    public static RoutingKeys Unknown => default;

    public int Bytes => Packed?.Length ?? 0;

    /// <summary>Returns the key of a write to a range, or unknown keys if the key does not lead to it.</summary>
    public static RoutingKeys Of(ReadOnlySpan<byte> key, RangeDescriptor range) =>
        key.Length is > 0 and < BytesMax && range.Contains(key)
            ? new(ByteString.CopyFrom([(byte)key.Length, .. key])) : Unknown;

    /// <param name="transaction">A transaction, which is routed by its first key, or its share in the range.</param>
    /// <param name="range">The range that stores the result.</param>
    public static RoutingKeys Of(Transaction transaction, RangeDescriptor range) =>
        FirstKey(transaction) is { } key ? Of(key.Span, range) : Unknown;

    public static RoutingKeys Of(SessionState record) => record.HasRoutingKeys ? new(record.RoutingKeys) : Unknown;

    public SessionState WriteTo(SessionState record)
    {
        if (Packed is not null) record.RoutingKeys = Packed;
        return record;
    }

    public RoutingKeys Union(RoutingKeys other)
    {
        if (Packed is null || other.Packed is null) return Unknown;
        var packed = Packed.ToByteArray();
        foreach (var key in other.Keys().Except(Keys())) packed = [.. packed, (byte)key.Length, .. key.Span];
        return packed.Length <= BytesMax ? new(UnsafeByteOperations.UnsafeWrap(packed)) : Unknown;
    }

    public bool MayLieIn(RangeDescriptor range) => Packed is null || Keys().Any(key => range.Contains(key.Span));

    private IEnumerable<ByteString> Keys()
    {
        for (var rest = Packed!.Memory; !rest.IsEmpty; rest = rest[(1 + rest.Span[0])..])
            yield return UnsafeByteOperations.UnsafeWrap(rest.Slice(1, rest.Span[0]));
    }

    /// <summary>The placeholders of a share have an empty key.</summary>
    private static ByteString? FirstKey(Transaction transaction) => transaction.Compares.FirstOrDefault()?.Key
        ?? transaction.Success.Concat(transaction.Failure)
            .Select(operation => operation.Transaction is { } nested ? FirstKey(nested)
                : operation.Get?.Key ?? operation.Put?.Key ?? operation.Delete?.Key ?? ByteString.Empty)
            .FirstOrDefault(key => key is not null);
}
