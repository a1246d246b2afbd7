using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;
using Microsoft.AspNetCore.Http;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;
using TransactionLimits = KvStore.StateMachine.Transactions.TransactionLimits;

namespace KvStore.Server.WebConsole;

/// <param name="Key">A key, or for a folder the common prefix up to and including its '/'.</param>
internal sealed record KeyItem(byte[] Key, bool IsFolder);

/// <param name="Next">Where the next page starts, or null on the last page.</param>
internal sealed record KeyPage(List<KeyItem> Items, byte[]? Next);

/// <summary>Revisions and lease ids are strings, because they can exceed the precision of JavaScript.</summary>
internal sealed record KeyVersion(ReadOnlyMemory<byte> Value, string Revision, ulong Version, string? Lease,
    ulong TtlMs);

/// <param name="Versions">Newest first. Empty if the key does not exist.</param>
internal sealed record KeyHistory(List<KeyVersion> Versions);

/// <param name="Keys">The number of keys that were deleted, or else the number that the prefix has now.</param>
internal sealed record PrefixDeletion(bool IsDeleted, long Keys);

/// <summary>Lists, reads and changes the keys of one keyspace.</summary>
internal sealed class KeyBrowser(ConsoleCalls calls, string keyspace)
{
    private const int PageItems = 50, VersionsMax = 20, HistoryBytesMax = 4 << 20;

    /// <summary>Lists one level of the tree. It skips each folder, so the number of keys does not matter.</summary>
    public async Task<KeyPage> ListAsync(ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> from,
        IReadOnlyList<KeyBounds> readable)
    {
        var items = new List<KeyItem>();
        var position = from;
        var folder = KeyBounds.Prefix(prefix.Span);
        while (readable.Select(keys => keys.Within(folder).Within(new KeyBounds(position, default)))
            .Where(keys => !keys.IsEmpty).Take(1).ToList() is [var (start, end)])
        {
            var keys = await FirstKeysAsync(start, end).ConfigureAwait(false);
            if (keys.Count == 0 && end.Length == 0) break;
            position = end;
            foreach (var key in keys)
            {
                var slash = key.Span[prefix.Length..].IndexOf((byte)'/');
                var item = new KeyItem(key.Span[..(slash < 0 ? key.Length : prefix.Length + slash + 1)].ToArray(),
                    IsFolder: slash >= 0);
                if (items is [.., var last] && last.Key.AsSpan().SequenceEqual(item.Key)) continue;
                if (items.Count == PageItems) return new KeyPage(items, item.Key);
                items.Add(item);
                position = item.IsFolder ? KeyBounds.Prefix(item.Key).End : KeyBounds.Single(item.Key).End;
            }
        }
        return new KeyPage(items, null);
    }

    /// <summary>Reads the current version and the earlier ones that have not been compacted.</summary>
    public async Task<KeyHistory> HistoryAsync(ReadOnlyMemory<byte> key)
    {
        var versions = new List<KeyVersion>();
        var entry = await GetAsync(key, revision: 0).ConfigureAwait(false);
        for (var bytes = 0; entry is not null; bytes += versions[^1].Value.Length)
        {
            versions.Add(new KeyVersion(entry.Value.Memory, $"{entry.ModRevision}", entry.Version,
                entry.Lease == 0 ? null : $"{entry.Lease:x}", entry.TtlMs));
            if (entry.ModRevision == entry.CreateRevision || versions.Count == VersionsMax || bytes > HistoryBytesMax)
                break;
            try
            {
                entry = await GetAsync(key, entry.ModRevision - 1).ConfigureAwait(false);
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.OutOfRange)
            {
                break;
            }
        }
        return new KeyHistory(versions);
    }

    public Task<long> CountAsync(ReadOnlyMemory<byte> prefix) => CountAsync(prefix, KeyBounds.Prefix(prefix.Span).End);

    public async Task<long> CountAsync(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) =>
        (await CountPagesAsync(start, end).ConfigureAwait(false)).Sum(page => (long)page.Count);

    /// <summary>Writes or deletes a key if it still has the given revision.</summary>
    /// <param name="ttlMs">Null keeps the key's lease or TTL. Any other value replaces them, and 0 sets none.</param>
    /// <returns>False if the key has changed, in which case nothing was written.</returns>
    public async Task<bool> WriteAsync(ReadOnlyMemory<byte> key, byte[]? value, ulong revision, ulong? ttlMs)
    {
        var current = await GetAsync(key, revision: 0).ConfigureAwait(false);
        if ((current?.ModRevision ?? 0) != revision) return false;
        var operation = value is null
            ? new TransactionOperation { Delete = new() { Key = Bytes(key) } }
            : new TransactionOperation
            {
                Put = new()
                {
                    Key = Bytes(key), Value = Bytes(value), TtlMs = ttlMs ?? 0,
                    KeepLease = ttlMs is null && current?.Lease > 0, KeepTtl = ttlMs is null && current?.TtlMs > 0,
                },
            };
        var request = new TransactionRequest
        {
            Keyspace = keyspace, Compares = { new Compare { Key = Bytes(key), ModRevision = revision } },
            Success = { operation },
        };
        return (await calls.Kv.TransactionAsync(request, ConsoleCalls.Options)).Succeeded;
    }

    /// <summary>Deletes a folder atomically, if it still has the number of keys that the user has confirmed.</summary>
    public async Task<PrefixDeletion> DeletePrefixAsync(ReadOnlyMemory<byte> prefix, long confirmed)
    {
        if (prefix.Span is not [.., (byte)'/'])
            throw new ConsoleRefusedException(StatusCodes.Status400BadRequest, "The prefix must end with '/'.");

        var (start, end) = KeyBounds.Prefix(prefix.Span);
        var pages = await CountPagesAsync(start, end).ConfigureAwait(false);
        var count = pages.Sum(page => (long)page.Count);
        if (count != confirmed) return new PrefixDeletion(IsDeleted: false, count);

        var request = new TransactionRequest
        {
            Keyspace = keyspace,
            Success = { new TransactionOperation { Delete = new() { Key = Bytes(start), End = Bytes(end) } } },
        };
        // The condition excludes keys that are created after the count. Revisions of different ranges are not
        // comparable, and the condition examines each key a second time, so it does not fit every prefix.
        var counted = pages[0].Header;
        var isInOneRange = pages.TrueForAll(page => page.Header.RangeId == counted.RangeId);
        if (isInOneRange && count < TransactionLimits.KeysVisitedMax / 2)
            request.Compares.Add(new Compare
            {
                Key = Bytes(start), End = Bytes(end), Relation = CompareRelation.LessOrEqual,
                CreateRevision = counted.Revision,
            });

        var response = await calls.Kv.TransactionAsync(request, ConsoleCalls.Options);
        return response.Succeeded
            ? new PrefixDeletion(IsDeleted: true, (long)response.Results[0].Delete.Deleted)
            : new PrefixDeletion(IsDeleted: false, await CountAsync(start, end).ConfigureAwait(false));
    }

    private async Task<List<ScanResponse>> CountPagesAsync(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
    {
        var request = new ScanRequest { Keyspace = keyspace, Start = Bytes(start), End = Bytes(end), CountOnly = true };
        var pages = new List<ScanResponse>();
        do
        {
            pages.Add(await calls.Kv.ScanAsync(request, ConsoleCalls.Options));
            request.Resume = pages[^1].Next;
        }
        while (!request.Resume.IsEmpty);
        return pages;
    }

    /// <summary>Returns the first keys of an interval. The result is empty only if the interval is.</summary>
    private async Task<List<ByteString>> FirstKeysAsync(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
    {
        var request = new ScanRequest
        {
            Keyspace = keyspace, Start = Bytes(start), End = Bytes(end), KeysOnly = true, Limit = PageItems + 1,
            PerRange = true,
        };
        while (true)
        {
            var page = await calls.Kv.ScanAsync(request, ConsoleCalls.Options);
            if (page.Kvs.Count > 0 || page.Next.IsEmpty) return [.. page.Kvs.Select(entry => entry.Key)];
            request.Resume = page.Next;
        }
    }

    private async Task<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ulong revision) =>
        (await calls.Kv.GetAsync(new() { Keyspace = keyspace, Key = Bytes(key), Revision = revision },
            ConsoleCalls.Options)).Kv;

    private static ByteString Bytes(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
