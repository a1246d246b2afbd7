using KvStore.Shared.Wire;

namespace KvStore.Client.Internal.Wire;

/// <summary>Reads a response field by field. The caller can ignore fields that it does not know.</summary>
internal static class ResponseFields
{
    /// <summary>Reads the next field, and returns false at the end of the message.</summary>
    /// <param name="value">The value of the field if it is a varint.</param>
    /// <param name="bytes">The content of the field if it is length-delimited.</param>
    /// <exception cref="FormatException">The message is malformed.</exception>
    public static bool TryReadField(this scoped ref WireReader reader, out int number, out ulong value,
        out ReadOnlySpan<byte> bytes)
    {
        var hasField = reader.TryReadTag(out var tag);
        (number, value) = ((int)(tag >> 3), 0);
        bytes = default;
        if (hasField)
        {
            if ((tag & 7) == WireReader.Varint) value = reader.ReadVarint();
            else if ((tag & 7) == WireReader.LengthDelimited) bytes = reader.ReadBytes();
            else reader.Skip(tag);
        }
        return reader.Malformed ? throw new FormatException("The response is not a valid protobuf message.") : hasField;
    }
}
