namespace KvStore.Shared.Updates.Json;

/// <summary>
/// One value in a parsed JSON text. It refers to the original bytes, so that a patch can leave everything that it does
/// not change exactly as it is.
/// </summary>
internal readonly struct JsonValue(ReadOnlyMemory<byte> text, List<JsonToken> tokens, int index)
{
    /// <summary>The whole text that contains the value. All offsets refer to it.</summary>
    public ReadOnlyMemory<byte> Text => text;

    public int ItemStart => tokens[index].ItemStart;

    public int Start => tokens[index].Start;

    public int End => tokens[index].End;

    public ReadOnlySpan<byte> Bytes => text.Span[Start..End];

    public bool IsObject => Bytes[0] == '{';

    public bool IsArray => Bytes[0] == '[';

    public bool IsString => Bytes[0] == '"';

    public bool IsNull => Bytes[0] == 'n';

    public bool IsNumber => Bytes[0] is (byte)'-' or (>= (byte)'0' and <= (byte)'9');

    /// <summary>The decoded name of this member of an object.</summary>
    public string Name => JsonStrings.Decode(text.Span[ItemStart..]);

    /// <summary>The members of an object or the elements of an array, in order.</summary>
    public IEnumerable<JsonValue> Items()
    {
        for (var i = index + 1; i < tokens[index].Next; i = tokens[i].Next) yield return new(text, tokens, i);
    }

    /// <summary>Returns null if this value is not an object or has no such member.</summary>
    public JsonValue? Member(string name)
    {
        if (!IsObject) return null;
        foreach (var member in Items())
            if (member.Name == name) return member;
        return null;
    }
}
