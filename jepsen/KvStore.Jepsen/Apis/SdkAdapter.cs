using System.Runtime.CompilerServices;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Jepsen.Apis.Bodies;

namespace KvStore.Jepsen.Apis;

/// <summary>The .NET SDK.</summary>
internal sealed class SdkAdapter(KvClient client) : IPatchApi, IWatchApi
{
    public string Name => "sdk";

    public string Keyspace => NodeApis.DefaultKeyspace;

    public async Task<ByteString?> GetAsync(ByteString key, CancellationToken cancellationToken) =>
        await client.GetAsync(new KvBytes(key.Memory), cancellationToken) is { } entry
            ? ByteString.CopyFrom(entry.Value.Span) : null;

    public async Task PutAsync(ByteString key, ByteString value, CancellationToken cancellationToken) =>
        await client.PutAsync(new KvBytes(key.Memory), new KvBytes(value.Memory), cancellationToken);

    public async Task MergeAsync(string key, string patch) =>
        await client.UpdateAsync(key, KvUpdate.JsonMergePatch(patch));

    public async Task PatchAsync(string key, string patch) => await client.UpdateAsync(key, KvUpdate.JsonPatch(patch));

    public async IAsyncEnumerable<ByteString?> WatchAsync(ByteString key,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var options = new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver };
        await foreach (var batch in
            client.WatchAsync(KvRange.Single(new KvBytes(key.Memory)), options, cancellationToken))
        {
            yield return null;
            foreach (var change in batch.Events) yield return ByteString.CopyFrom(change.Entry.Value.Span);
        }
    }

    /// <summary>The SDK builds its messages itself.</summary>
    public Task<IEnumerable<BodyRoute>> ListRoutesAsync(int valueBytesMax) =>
        Task.FromResult<IEnumerable<BodyRoute>>([]);
}
