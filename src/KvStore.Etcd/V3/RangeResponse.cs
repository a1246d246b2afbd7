using System.Buffers;
using Google.Protobuf;

namespace KvStore.Etcd.V3;

/// <summary>
/// Lets a long list keep its first entries in serialized form. As objects, they would pause the node for as long as
/// the garbage collector needs to move millions of them.
/// </summary>
/// <remarks>
/// The generated members do not see packed entries, so only a top-level response may have any, and only
/// <see cref="WritePacked"/> can write it.
/// </remarks>
internal sealed partial class RangeResponse
{
    private List<byte[]>? _packed;

    public bool IsPacked => _packed is not null;

    /// <summary>Serializes the entries of <see cref="Kvs"/>, and removes them from it.</summary>
    public void Pack()
    {
        (_packed ??= []).Add(new RangeResponse { Kvs = { Kvs } }.ToByteArray());
        Kvs.Clear();
    }

    /// <summary>Writes the bytes that the response would have without packing.</summary>
    public void WritePacked(IBufferWriter<byte> output)
    {
        new RangeResponse { Header = Header }.WriteTo(output);
        foreach (var entries in _packed!) output.Write(entries);
        new RangeResponse { Kvs = { Kvs }, More = More, Count = Count }.WriteTo(output);
    }

    int IMessage.CalculateSize() => CalculateSize() + (_packed?.Sum(static entries => entries.Length) ?? 0);
}
