using System.Collections;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace KvStore.Jepsen.Requests.Generation;

/// <summary>Generates protobuf messages from their descriptors, and harvests the fields of responses.</summary>
internal static class ProtobufMessages
{
    public static IMessage Generate(MessageDescriptor type, Draw draw, int depth = 0)
    {
        var message = type.Parser.ParseFrom(ByteString.Empty);
        var cases = type.Oneofs.Where(oneof => !oneof.IsSynthetic).Select(oneof => draw.Random.Pick([.. oneof.Fields]))
            .ToList();
        var fields = type.Fields.InFieldNumberOrder().Where(field => field.RealContainingOneof is null).Concat(cases);
        // Nested messages come first, because the call that provides their ids also provides the keyspace and the key.
        foreach (var field in draw.Choose(type.Name, [.. fields], TermOf, cases.Contains, depth)
            .OrderBy(field => field.FieldType != FieldType.Message))
        {
            if (!field.IsRepeated)
            {
                field.Accessor.SetValue(message, ValueOf(field, draw, depth));
                continue;
            }
            foreach (var _ in draw.Elements())
            {
                if (field.Accessor.GetValue(message) is IDictionary map)
                    map[ValueOf(field.MessageType.Fields[1], draw, depth)] =
                        ValueOf(field.MessageType.Fields[2], draw, depth);
                else ((IList)field.Accessor.GetValue(message)).Add(ValueOf(field, draw, depth));
            }
        }
        return message;
    }

    /// <summary>Whether a corrupted message of this type could name a location.</summary>
    public static bool HasLocation(MessageDescriptor type, HashSet<MessageDescriptor> visited) =>
        visited.Add(type) && type.Fields.InFieldNumberOrder().Any(field => Vocabulary.IsLocation(TermOf(field))
            || (field.FieldType == FieldType.Message && HasLocation(field.MessageType, visited)));

    /// <summary>Adds the fields that are set, with one random element of each list.</summary>
    public static void Collect(IMessage message, Fields fields, Random random)
    {
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            var value = field.Accessor.GetValue(message);
            if (value is IList list) value = list.Count > 0 ? list[random.Next(list.Count)] : null;
            if (value is IMessage nested) Collect(nested, fields, random);
            else if (value is ByteString { Length: > 0 } bytes) fields.TryAdd(TermOf(field), bytes.ToByteArray());
            else if (value is string { Length: > 0 } or > 0L or > 0UL or > 0U)
                fields.TryAdd(TermOf(field), Encoding.UTF8.GetBytes(FormattableString.Invariant($"{value}")));
        }
    }

    // etcd calls the ids of both leases and nodes "ID".
    private static string TermOf(FieldDescriptor field) => field.Name != "ID" ? Vocabulary.TermOf(field.Name)
        : field.ContainingType.Name.StartsWith("Lease", StringComparison.Ordinal) ? "lease" : "nodeid";

    private static object ValueOf(FieldDescriptor field, Draw draw, int depth) => field.FieldType switch
    {
        FieldType.Message => Generate(field.MessageType, draw, depth + 1),
        FieldType.String => draw.Text(TermOf(field)),
        FieldType.Bytes => ByteString.CopyFrom(draw.Bytes(TermOf(field))),
        FieldType.Bool => !draw.OneIn(4),
        FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, draw.IsExtreme()
            ? draw.Random.Pick([-1, field.EnumType.Values.Count, 256, int.MaxValue])
            : draw.Random.Pick([.. field.EnumType.Values]).Number),
        FieldType.UInt64 or FieldType.Fixed64 => (ulong)draw.Number(TermOf(field)),
        FieldType.Int64 or FieldType.SInt64 => (long)draw.Number(TermOf(field)),
        FieldType.UInt32 => (uint)draw.Number(TermOf(field)),
        FieldType.Int32 => (int)draw.Number(TermOf(field)),
        _ => throw new InvalidOperationException($"No generator exists for the type of {field.FullName}."),
    };
}
