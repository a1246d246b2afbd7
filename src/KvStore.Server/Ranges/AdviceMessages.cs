using System.Buffers;
using System.Text;
using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.StateMachine;
using KeyspaceDescriptor = KvStore.StateMachine.Placement.KeyspaceDescriptor;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Ranges;

/// <summary>
/// Converts advice on ranges to kvstore.v1 messages, including the command that carries out the advice.
/// </summary>
internal static class AdviceMessages
{
    /// <summary>
    /// The bytes that a suggested command may contain literally. A prefix with any other byte is written in
    /// hexadecimal, so that the command is safe to paste.
    /// </summary>
    private static readonly SearchValues<byte> Plain =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._-:+"u8);

    public static V1.RangeAdvice ToProto(RangeAdvice advice, KeyspaceDescriptor keyspace) => new()
    {
        Kind = (V1.RangeAdviceKind)advice.Kind, Prefix = ByteString.CopyFrom(advice.Prefix.Span),
        Bytes = (ulong)advice.Bytes, Command = advice.Prefix.IsEmpty ? "" : SpreadCommand(advice.Prefix.Span, keyspace),
    };

    public static string SpreadCommand(ReadOnlySpan<byte> prefix, KeyspaceDescriptor keyspace) =>
        $"kvctl range spread {TextOf(prefix)}" + (IsPlain(prefix) ? "" : " --key-encoding hex")
        + (keyspace.Id == KeyspaceId.Default ? "" : $" --keyspace {keyspace.Name}");

    public static string TextOf(ReadOnlySpan<byte> prefix) =>
        IsPlain(prefix) ? Encoding.ASCII.GetString(prefix) : Convert.ToHexStringLower(prefix);

    private static bool IsPlain(ReadOnlySpan<byte> prefix) => !prefix.ContainsAnyExcept(Plain) && prefix[0] != '-';
}
