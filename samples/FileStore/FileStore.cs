using KvStore.Client;
using KvStore.Client.Transactions;

namespace Samples;

/// <summary>Stores files in chunks. A file's name points to one upload, whose chunks never change.</summary>
public sealed class FileStore(IKvClient client, int chunkBytes = 256 << 10)
{
    public async Task WriteAsync(string name, Stream content)
    {
        var upload = Guid.NewGuid().ToString("N");
        await client.PutAsync($"uploads/{upload}", DateTimeOffset.UtcNow);
        var buffer = new byte[chunkBytes];
        for (var number = 0; await content.ReadAtLeastAsync(buffer, chunkBytes, false) is > 0 and var length; number++)
        {
            var written = await client.Transaction().When(KvCompare.Exists($"uploads/{upload}"))
                .Then(KvOperation.Put(Chunks(upload).Append(number), buffer[..length])).CommitAsync();
            if (!written.Succeeded) break;
        }

        await client.RunAsync(async tx =>
        {
            if (await tx.GetAsync($"uploads/{upload}") is null) throw new IOException("The upload took too long.");
            if (await tx.GetStringAsync($"names/{name}") is { } replaced) tx.Delete(Chunks(replaced).Range);
            tx.Delete($"uploads/{upload}");
            tx.Put($"names/{name}", upload);
        });
    }

    /// <summary>Copies the file from a snapshot, so a concurrent write cannot remove its chunks.</summary>
    /// <returns>False if the file does not exist.</returns>
    public async Task<bool> ReadAsync(string name, Stream destination)
    {
        var snapshot = await client.SnapshotAsync([KvRange.Single($"names/{name}"), KvKey.Of("chunks").Range]);
        if (await snapshot.GetStringAsync($"names/{name}") is not { } upload) return false;
        await foreach (var chunk in snapshot.ScanAsync(Chunks(upload).Range))
            await destination.WriteAsync(chunk.Value.Memory);
        return true;
    }

    /// <summary>Deletes the chunks of unfinished uploads that started before the given time.</summary>
    public async Task RemoveAbandonedUploadsAsync(DateTimeOffset startedBefore)
    {
        await foreach (var upload in client.ScanAsync<DateTimeOffset>("uploads/"))
        {
            if (upload.Value >= startedBefore) continue;
            var chunks = Chunks(upload.Key.ToString()["uploads/".Length..]).Range;
            await client.Transaction().When(KvCompare.Exists(upload.Key))
                .Then(KvOperation.Delete(upload.Key), KvOperation.Delete(chunks)).CommitAsync();
        }
    }

    private static KvKey Chunks(string upload) => KvKey.Of("chunks", upload);
}
