using System.Buffers.Text;
using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Server.Http.Json;

/// <summary>
/// The read token of a query in a transaction. It holds the conditions that keep the query's result valid, and their
/// keyspace. It needs no signature, because the commit is authorized as if the caller had written the conditions.
/// </summary>
internal static class IndexReadToken
{
    public static string Of(string keyspace, IndexConditions conditions) =>
        StartOf(keyspace) + Base64Url.EncodeToString(conditions.ToByteArray());

    /// <summary>Returns null unless the text is the token of a query in this keyspace.</summary>
    public static IEnumerable<Compare>? Parse(string keyspace, string token)
    {
        var start = StartOf(keyspace);
        if (!token.StartsWith(start, StringComparison.Ordinal)) return null;
        try
        {
            var conditions = IndexConditions.Parser.ParseFrom(Base64Url.DecodeFromChars(token.AsSpan(start.Length)));
            return conditions.Compares.Count > 0 ? conditions.Compares : null;
        }
        catch (Exception e) when (e is FormatException or InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private static string StartOf(string keyspace) => $"query:{keyspace}:";
}
