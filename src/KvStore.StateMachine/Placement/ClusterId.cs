using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace KvStore.StateMachine.Placement;

/// <summary>Computes the id of a cluster. Every initial member can compute it without contacting the others.</summary>
public static class ClusterId
{
    public const int Bytes = SHA256.HashSizeInBytes;

    /// <summary>
    /// Returns the SHA-256 hash of "kvstore-cluster-1", the token, the number of initial members (u32), and each
    /// member's id (u64) and peer address in order of id. Strings are encoded as their length in bytes (u32) followed
    /// by UTF-8, and numbers are little endian. Client addresses and zones are not included.
    /// </summary>
    public static ReadOnlyMemory<byte> Compute(string token, IReadOnlyList<InitialNode> founders)
    {
        ArgumentNullException.ThrowIfNull(token);
        ArgumentNullException.ThrowIfNull(founders);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Append(hash, "kvstore-cluster-1");
        Append(hash, token);
        Append(hash, (uint)founders.Count);
        foreach (var founder in founders.OrderBy(f => f.Id))
        {
            Append(hash, founder.Id.Value);
            Append(hash, founder.PeerAddress);
        }
        return hash.GetHashAndReset();
    }

    private static void Append(IncrementalHash hash, string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        Append(hash, (uint)bytes.Length);
        hash.AppendData(bytes);
    }

    private static void Append(IncrementalHash hash, uint number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, number);
        hash.AppendData(bytes);
    }

    private static void Append(IncrementalHash hash, ulong number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, number);
        hash.AppendData(bytes);
    }
}
