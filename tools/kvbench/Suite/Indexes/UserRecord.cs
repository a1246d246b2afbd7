using System.Text;
using KvStore.Bench.Data;

namespace KvStore.Bench.Suite.Indexes;

/// <summary>A JSON document of about 1 KB with a unique e-mail address and a city that many users share.</summary>
internal readonly record struct UserRecord(long Number)
{
    public const string Prefix = "users/";
    public const int Cities = 100, PageSize = 20;

    private static readonly string[] Orders =
        [.. Enumerable.Range(0, 1024).Select(seed => Encoding.UTF8.GetString(JsonDocuments.Create(seed, bytes: 930)))];

    /// <summary>
    /// The record's id. It is a scrambled form of the number, so that records and index entries are inserted in random
    /// key order.
    /// </summary>
    public string Id => $"{unchecked((ulong)Number * 0x9E3779B97F4A7C15):x16}";

    public string Email => $"{Id}@example.com";

    public string City => $"city-{Number % Cities}";

    public string Json => $$"""{"email":"{{Email}}","city":"{{City}}","order":{{Orders[Number % Orders.Length]}}}""";

    /// <exception cref="BenchException">A query did not return the expected number of records.</exception>
    public static void RequireCount(int expected, int found)
    {
        if (found != expected) throw new BenchException($"A query returned {found} records instead of {expected}.");
    }
}
