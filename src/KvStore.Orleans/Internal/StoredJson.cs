using System.Text.Json;
using KvStore.Client;

namespace KvStore.Orleans.Internal;

/// <summary>Reads and writes table rows. Their format does not depend on the serializer of the client.</summary>
internal static class StoredJson
{
    private static readonly JsonSerializerOptions Options = new(JsonSerializerDefaults.Web)
    {
        RespectRequiredConstructorParameters = true,
    };

    public static KvBytes Write<T>(T row) => JsonSerializer.SerializeToUtf8Bytes(row, Options);

    /// <exception cref="OrleansException">The value is not such a row.</exception>
    public static T Read<T>(KvEntry entry)
    {
        try
        {
            return JsonSerializer.Deserialize<T>(entry.Value.Span, Options) ?? throw new JsonException("It is null.");
        }
        catch (JsonException e)
        {
            throw new OrleansException($"The key '{entry.KeyText}' contains no valid Orleans table row: {e.Message}");
        }
    }
}
