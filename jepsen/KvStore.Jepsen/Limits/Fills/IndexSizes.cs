using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests the limits of indexes: their number and definitions, the entries of a record, and the entries that one write
/// changes. The largest write of one record also runs as a two-phase commit.
/// </summary>
internal sealed class IndexSizes : ILimit
{
    private const string Keyspace = "indexed", Crowded = "crowded/", Largest = Crowded + "k";
    private const int PerCluster = 128, PerPrefix = 16, Fields = 8, PrefixBytes = 256, PointerBytes = 256;
    private const int Segments = 8, SubprefixBytes = 256;
    private const int EntryBytes = 2048, Entries = 1000, RecordBytes = 1 << 20, ChangedBytes = 3 << 20;

    /// <summary>The encoding of a text adds two bytes, and an entry has its record's one-byte name twice.</summary>
    private const int Overhead = 4;

    private static readonly KvIndexField Tags = new("/tags") { IsArray = true };

    public async Task FillAsync(LimitClients clients)
    {
        await clients.Sdk.Keyspaces.CreateAsync(Keyspace);
        var sdk = clients.Sdk.Keyspace(Keyspace);
        await ExpectAsync(Invalid, $"{PrefixBytes}", () => DeclareAsync(sdk, 0, prefixBytes: PrefixBytes + 1));
        await ExpectAsync(Invalid, $"{PointerBytes}", () => DeclareAsync(sdk, 0, pointerBytes: PointerBytes + 1));
        await ExpectAsync(Invalid, $"1 to {Fields}", () => DeclareAsync(sdk, 0, fields: Fields + 1));
        await ExpectAsync(Invalid, $"{Segments}", () => DeclareLocalAsync(sdk, Segments + 1, SubprefixBytes));
        await ExpectAsync(Invalid, $"{SubprefixBytes}", () => DeclareLocalAsync(sdk, Segments, SubprefixBytes + 1));
        await DeclareLocalAsync(sdk, Segments, SubprefixBytes);
        await LimitClients.RepeatAsync(PerPrefix, PerPrefix, i => sdk.Indexes.CreateAsync(new(Crowded, $"i{i}", Tags)));
        await ExpectAsync(Precondition, $"limit of {PerPrefix}",
            () => sdk.Indexes.CreateAsync(new(Largest, "i", Tags)));
        await LimitClients.RepeatAsync(PerCluster - PerPrefix - 1, 16, i => DeclareAsync(sdk, i));

        await PutAsync(sdk, "{}".PadRight(RecordBytes));
        await ExpectAsync(Precondition, $"{RecordBytes}", () => PutAsync(sdk, "{}".PadRight(RecordBytes + 1)));
        await PutAsync(sdk, Document(1, EntryBytes, 'a'));
        await ExpectAsync(Precondition, $"{EntryBytes}", () => PutAsync(sdk, Document(1, EntryBytes + 1, 'a')));
        await PutAsync(sdk, Document(32, EntryBytes, 'a'));
        await ExpectAsync(Precondition, "65536", () => PutAsync(sdk, Document(33, EntryBytes, 'a')));
        await ExpectAsync(Precondition, $"{Entries}", () => PutAsync(sdk, Document(Entries + 1, 16, 'a')));
        await PutAsync(sdk, Document(Entries, 65, 'a'));
        await ExpectAsync(Invalid, $"{ChangedBytes}", async () => await sdk.Transaction().Then(
            [.. "lmn".Select(key => KvOperation.Put(Crowded + key, Document(Entries, 65, 'a')))]).CommitAsync());

        // Move the record away from its entries, and replace all of them.
        var map = await clients.Sdk.Cluster.MapAsync();
        var range = map.Ranges.Single(each => each.Keyspace == Keyspace);
        await clients.Sdk.Cluster.MoveRangeAsync(range.Id, map.Ranges.First(each => each.Group != range.Group).Group);
        await PutAsync(sdk, Document(Entries, 65, 'b'));
        await CheckAsync(clients);
    }

    public async Task CheckAsync(LimitClients clients)
    {
        var sdk = clients.Sdk.Keyspace(Keyspace);
        await ExpectAsync(Precondition, $"limit of {PerCluster}", () => DeclareAsync(sdk, PerCluster));
        if (await sdk.Indexes.VerifyAsync(Crowded, "i0") is not { ProblemCount: 0, Entries: Entries } and var found)
            throw new InvalidOperationException($"The largest record should have {Entries} entries: {found}");
    }

    /// <summary>Declares an index whose definition has the maximum size by default.</summary>
    private static Task<KvIndexStatus> DeclareAsync(IKvKeyspace sdk, int number, int prefixBytes = PrefixBytes,
        int pointerBytes = PointerBytes, int fields = Fields) => sdk.Indexes.CreateAsync(
        new($"empty-{number}/".PadRight(prefixBytes, '.'), new string('n', 63),
            [.. Enumerable.Range(0, fields).Select(i => new KvIndexField($"/{i}".PadRight(pointerBytes, '.')))]));

    private static Task<KvIndexStatus> DeclareLocalAsync(IKvKeyspace sdk, int segments, int subprefixBytes) =>
        sdk.Indexes.CreateAsync(new("t/", "local", KvIndexField.Tenant(segments, new('s', subprefixBytes)), Tags));

    private static string Document(int entries, int entryBytes, char letter) => $$"""{"tags":[{{string.Join(',',
        Enumerable.Range(0, entries).Select(i => $"\"{$"{i}".PadRight(entryBytes - Overhead, letter)}\""))}}]}""";

    private static async Task PutAsync(IKvKeyspace sdk, string document) =>
        await sdk.PutAsync(Largest, (KvBytes)document);
}
