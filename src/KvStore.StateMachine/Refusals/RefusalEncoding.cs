using System.Text;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.Refusals;

/// <summary>
/// Encodes the reason for a refused command in its result (docs/internals/formats/state.md). The first byte shows
/// whether a numeric code or a legacy text follows, so decoding does not depend on the cluster version. That is
/// necessary because a client session can keep a result across an upgrade, and because results are sent to groups and
/// nodes that learn of the upgrade at different times.
/// </summary>
internal static class RefusalEncoding
{
    /// <summary>This byte never occurs in UTF-8.</summary>
    private const byte CodeMarker = 0xFF;

    /// <summary>This limit protects the stack. The deepest transaction needs far fewer nested refusals.</summary>
    private const int DepthMax = 256;

    private enum Kind : byte { Number = 0, NegativeNumber = 1, Name = 2, Key = 3, Refusal = 4 }

    /// <param name="clusterVersion">During apply, the version in the entry, on which all replicas agree.</param>
    public static byte[] Encode(Refusal refusal, uint clusterVersion)
    {
        if (!ClusterFeature.RefusalCodes.IsEnabledAt(clusterVersion) && HasLegacyText(refusal))
            return Encoding.UTF8.GetBytes(refusal.Format(static code => LegacyRefusals.TemplateOf(code)!));
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes, Encoding.UTF8);
        writer.Write(CodeMarker);
        Write(writer, refusal);
        return bytes.ToArray();
    }

    /// <summary>
    /// Never throws. A reason that cannot be read becomes a text, because the status alone determines the outcome.
    /// </summary>
    /// <param name="keyBytesMax">The length at which each key among the arguments is truncated.</param>
    public static Refusal Decode(byte[] bytes, int keyBytesMax = int.MaxValue)
    {
        if (bytes is not [CodeMarker, ..]) return new Refusal(RefusalCode.Text, Encoding.UTF8.GetString(bytes));
        using var reader = new BinaryReader(new MemoryStream(bytes, 1, bytes.Length - 1), Encoding.UTF8);
        try
        {
            return Read(reader, keyBytesMax, depth: 1);
        }
        catch (Exception e) when (e is InvalidDataException or IOException or FormatException)
        {
            return new Refusal(RefusalCode.Text,
                $"the command was refused for a reason that this node cannot read ({KeyText.Of(bytes)})");
        }
    }

    /// <summary>
    /// Whether the refusal and all nested refusals have a legacy text. A newer code has none and needs none, because it
    /// arises only from a feature that every node supports.
    /// </summary>
    private static bool HasLegacyText(Refusal refusal) => LegacyRefusals.TemplateOf(refusal.Code) is not null
        && refusal.Arguments.All(argument => argument.Value is not Refusal inner || HasLegacyText(inner));

    private static void Write(BinaryWriter writer, Refusal refusal)
    {
        writer.Write7BitEncodedInt((int)refusal.Code);
        writer.Write7BitEncodedInt(refusal.Arguments.Count);
        foreach (var argument in refusal.Arguments)
        {
            switch (argument.Value)
            {
                case ulong number:
                    writer.Write((byte)Kind.Number);
                    writer.Write7BitEncodedInt64((long)number);
                    break;
                case long negative:
                    writer.Write((byte)Kind.NegativeNumber);
                    writer.Write7BitEncodedInt64(negative);
                    break;
                case string name:
                    writer.Write((byte)Kind.Name);
                    writer.Write(name);
                    break;
                case byte[] key:
                    writer.Write((byte)Kind.Key);
                    writer.Write7BitEncodedInt(key.Length);
                    writer.Write(key);
                    break;
                default:
                    writer.Write((byte)Kind.Refusal);
                    Write(writer, (Refusal)argument.Value);
                    break;
            }
        }
    }

    private static Refusal Read(BinaryReader reader, int keyBytesMax, int depth)
    {
        if (depth > DepthMax) throw new InvalidDataException("a refusal is nested too deeply");
        var code = (RefusalCode)reader.Read7BitEncodedInt();
        var arguments = new List<RefusalArgument>();
        for (var count = ReadCount(reader); arguments.Count < count;)
        {
            arguments.Add((Kind)reader.ReadByte() switch
            {
                Kind.Number => (ulong)reader.Read7BitEncodedInt64(),
                Kind.NegativeNumber => reader.Read7BitEncodedInt64(),
                Kind.Name => reader.ReadString(),
                Kind.Key => RefusalArgument.Key(reader.ReadBytes(ReadCount(reader)), keyBytesMax),
                Kind.Refusal => Read(reader, keyBytesMax, depth + 1),
                var other => throw new InvalidDataException($"a refusal has an argument of the unknown kind {other}"),
            });
        }
        return new Refusal(code, [.. arguments]);
    }

    /// <summary>Reads a number of arguments or bytes, which cannot exceed the remaining input.</summary>
    private static int ReadCount(BinaryReader reader) =>
        reader.Read7BitEncodedInt() is >= 0 and var count
        && count <= reader.BaseStream.Length - reader.BaseStream.Position
            ? count : throw new EndOfStreamException();
}
