using System.Collections.Frozen;
using KvStore.Protocol.V1;
using OperationKind = KvStore.Protocol.Wire.OperationKind;

namespace KvStore.Client.Internal;

/// <summary>
/// The size limits of a keyspace. The client checks them before sending, because a node would refuse the whole batch,
/// including the writes of other callers, and closes the stream after an oversized message.
/// </summary>
internal sealed record SizeLimits(int KeyBytesMax, int ValueBytesMax, int RequestBytesMax)
{
    /// <summary>The bytes that are reserved in a message for everything except the operation.</summary>
    private const int FramingBytes = 8 << 10;
    private const int EtcdBytesMax = 10 << 20;

    public static readonly SizeLimits Ordinary = new(4096, 3 << 20, (4 << 20) - FramingBytes);

    /// <summary>
    /// The limits of an etcd keyspace when the nodes are configured with the highest permitted values.
    /// </summary>
    public static readonly SizeLimits Highest =
        new(EtcdBytesMax, EtcdBytesMax, (21 << 20) - FramingBytes) { IsEtcd = true };

    public bool IsEtcd { get; private init; }

    /// <summary>Advice on how to raise the limits, which is appended to an error message.</summary>
    private string Advice { get; init; } = "";

    /// <summary>Returns the limits of each keyspace, as the node that sent the map enforces them.</summary>
    public static FrozenDictionary<string, SizeLimits> Of(ClusterMap map)
    {
        var requestBytesMax = Math.Max(Ordinary.RequestBytesMax, (int)map.RequestBytesMax - FramingBytes);
        var etcd = requestBytesMax >= Highest.RequestBytesMax ? Highest
            : Highest with { RequestBytesMax = requestBytesMax, Advice = " Raise the nodes' setting ValueBytesMax." };
        var large = map.Keyspaces.Where(keyspace => keyspace.Etcd).Select(keyspace => keyspace.Name).ToHashSet();
        return map.Ranges.Select(range => range.Keyspace).Distinct()
            .ToFrozenDictionary(name => name, name => large.Contains(name) ? etcd : Ordinary, StringComparer.Ordinal);
    }

    /// <summary>Whether the operation's key and values are within the limits that every keyspace accepts.</summary>
    public static bool AreOrdinary(Operation operation) => operation.Key.Length <= Ordinary.KeyBytesMax
        && operation.Value.Length + operation.Expectation.ExpectedValue.Length <= Ordinary.ValueBytesMax;

    /// <summary>Returns why the operation is too large, or null.</summary>
    public string? Refusal(Operation operation)
    {
        var (key, value, expected) =
            (operation.Key.Length, operation.Value.Length, operation.Expectation.ExpectedValue.Length);
        return KeyRefusal(key) ?? (operation.Kind == OperationKind.Transaction
            ? RequestRefusal("The transaction", value)
            : ValueRefusal("value", value) ?? ValueRefusal("expected value", expected)
                ?? RequestRefusal("The request", (long)key + value + expected));
    }

    public string? KeyRefusal(int bytes) =>
        bytes == 0 || bytes > KeyBytesMax ? $"key has {bytes} bytes; it must have 1 to {KeyBytesMax}.{Advice}" : null;

    public string? ValueRefusal(string field, int bytes) =>
        bytes > ValueBytesMax ? $"{field} has {bytes} bytes; the limit is {ValueBytesMax}.{Advice}" : null;

    public string? RequestRefusal(string subject, long bytes) =>
        bytes > RequestBytesMax ? $"{subject} has {bytes} bytes; the limit is {RequestBytesMax}.{Advice}" : null;
}
