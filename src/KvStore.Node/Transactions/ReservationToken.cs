using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>
/// The token of a reservation: its id, followed by the groups that hold it. The list of groups lets a commit release
/// the reservation even in groups where the commit has no keys.
/// </summary>
internal static class ReservationToken
{
    private const int IdBytes = 2 * sizeof(ulong);

    /// <summary>
    /// Keeps the token within its limit of 256 bytes. In groups that are not listed, the reservation is left to expire.
    /// </summary>
    private const int GroupsMax = 60;

    public static ByteString Of(AttemptId id, IEnumerable<GroupId> groups)
    {
        var listed = groups.Take(GroupsMax).ToList();
        var token = new byte[IdBytes + listed.Count * sizeof(uint)];
        BinaryPrimitives.WriteUInt64LittleEndian(token, id.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(token.AsSpan(sizeof(ulong)), id.Counter);
        for (var i = 0; i < listed.Count; i++)
            BinaryPrimitives.WriteUInt32LittleEndian(token.AsSpan(IdBytes + i * sizeof(uint)), (uint)listed[i].Value);
        return UnsafeByteOperations.UnsafeWrap(token);
    }

    /// <summary>
    /// Returns the groups that a token lists. The token comes from a caller, so the groups may not exist.
    /// </summary>
    public static IEnumerable<GroupId> GroupsOf(ByteString token) =>
        Enumerable.Range(0, Math.Clamp((token.Length - IdBytes) / sizeof(uint), 0, GroupsMax))
            .Select(i => BinaryPrimitives.ReadUInt32LittleEndian(token.Span[(IdBytes + i * sizeof(uint))..]))
            .Distinct().Select(group => new GroupId(group));
}
