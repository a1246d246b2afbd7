using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Testing.Tests;

/// <summary>Writes members as the packages up to 0.9.0 did with the client-side indexes "email" and "city".</summary>
internal static class EarlierPackage
{
    public const string CatalogKey = "members.catalog/";
    public const string Sealed = """{"format":2,"indexes":{}}""";
    public const string Empty = """{"format":1,"indexes":{}}""";
    public const string Indexed = """
        {"format":1,"indexes":{"email":{"isUnique":true,"state":"Ready"},"city":{"isUnique":false,"state":"Ready"}}}
        """;

    public static Task CreateAsync(KvClient client, params Member[] members) => client.RunAsync(tx =>
    {
        tx.Put(CatalogKey, Indexed);
        foreach (var member in members)
        {
            var key = KvKey.Of("members", member.Id).Bytes;
            tx.Put(key, client.Serialize(member));
            tx.Put(EmailEntryOf(member), key);
            tx.Put(CityEntryOf(member), key);
        }
    });

    /// <summary>Returns false if the catalog is sealed, or if the client-side index has the email address.</summary>
    public static async Task<bool> TryInsertAsync(KvClient client, IKvTransactionContext tx, Member member)
    {
        var catalog = JsonNode.Parse((await tx.GetStringAsync(CatalogKey))!)!;
        if ((int)catalog["format"]! == 2) return false;
        if (IsReady("email") && await tx.GetAsync(EmailEntryOf(member)) is not null) return false;

        var key = KvKey.Of("members", member.Id).Bytes;
        tx.Put(key, client.Serialize(member));
        if (IsReady("email")) tx.Put(EmailEntryOf(member), key);
        if (IsReady("city")) tx.Put(CityEntryOf(member), key);
        return true;

        bool IsReady(string index) => (string?)catalog["indexes"]![index]?["state"] == "Ready";
    }

    private static KvBytes EmailEntryOf(Member member) => KvKey.Of("members.index.email", member.Email!);

    private static KvBytes CityEntryOf(Member member) =>
        KvKey.Of("members.index.city", member.City, member.Age, member.Id);
}
