using System.Text.Json;

namespace KvStore.Cli.Exchange;

/// <summary>
/// A position in a dump that is one JSON document: etcd's <c>{"header":{…},"kvs":[{…},{…}],"count":2}</c> or an array
/// of entries, such as the output of <c>consul kv export</c> or <c>kvctl scan -o json</c>.
/// </summary>
internal sealed class DumpCursor
{
    private static readonly KnownFields EtcdFields = new("header", "kvs", "more", "count");

    private JsonReaderState _state;
    private bool _isInKeys;
    private bool _isAtMore;

    public bool IsArray { get; private set; }

    /// <summary>Whether etcd reported that it left keys out.</summary>
    public bool IsTruncated { get; private set; }

    public bool HasEnded { get; private set; }

    /// <summary>The number of keys that have been read so far.</summary>
    public long Count { get; private set; }

    /// <summary>Advances to the next entry, or as far as the available bytes allow.</summary>
    /// <param name="bytes">The input that has not been consumed yet.</param>
    /// <param name="isLast">Whether these bytes are the end of the input.</param>
    /// <param name="key">The next entry, or null if the bytes contain no complete entry.</param>
    /// <returns>The number of consumed bytes.</returns>
    /// <exception cref="JsonException">The JSON is invalid or truncated.</exception>
    /// <exception cref="FormatException">The document is not a dump.</exception>
    public int Read(ReadOnlySpan<byte> bytes, bool isLast, out JsonDocument? key)
    {
        key = null;
        var reader = new Utf8JsonReader(bytes, isLast, _state);
        var before = reader;
        while (key is null && !HasEnded && reader.Read())
        {
            switch (reader.TokenType, reader.CurrentDepth)
            {
                case (JsonTokenType.StartArray, 0): IsArray = true; break;
                case (JsonTokenType.PropertyName, 1):
                    EtcdFields.Check(reader.GetString()!);
                    (_isInKeys, _isAtMore) = (reader.ValueTextEquals("kvs"u8), reader.ValueTextEquals("more"u8));
                    break;
                case (JsonTokenType.True, 1) when _isAtMore: IsTruncated = true; break;
                case (JsonTokenType.EndObject or JsonTokenType.EndArray, 0): HasEnded = true; break;
                case (not (JsonTokenType.StartArray or JsonTokenType.EndArray or JsonTokenType.Null), 1) when _isInKeys:
                    throw new FormatException("kvs is not an array");
                case (not JsonTokenType.StartObject, 1) when IsArray:
                case (not JsonTokenType.StartObject, 2) when _isInKeys:
                    throw new FormatException("expected a JSON object");
                case (JsonTokenType.StartObject, 1) when IsArray:
                case (JsonTokenType.StartObject, 2) when _isInKeys:
                    if (!JsonDocument.TryParseValue(ref reader, out key)) return Stop(before);
                    Count++;
                    break;
            }
            before = reader;
        }
        return Stop(before);
    }

    private int Stop(in Utf8JsonReader reader)
    {
        _state = reader.CurrentState;
        return (int)reader.BytesConsumed;
    }
}
