using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace KvStore.Backup.Storage;

/// <summary>
/// The requests for the objects under one folder of a bucket. The SDK repeats those that fail for a passing reason.
/// Files are small enough for one PUT each, so no upload in parts is ever left over.
/// </summary>
internal sealed class S3Bucket(S3Settings settings) : IDisposable
{
    /// <summary>Well below the quarter of an hour after which a signature is too old.</summary>
    private static readonly TimeSpan TransferTimeMax = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan QuestionTimeMax = TimeSpan.FromMinutes(1);

    private readonly AmazonS3Client _client = settings.NewClient();

    /// <summary>The store has said that it knows no conditions on writes.</summary>
    private volatile bool _lacksConditions;

    public string PathOf(string name) => $"{S3Settings.Scheme}{settings.Bucket}/{KeyOf(name)}".TrimEnd('/');

    /// <summary>Null: there is no such object.</summary>
    public Task<(byte[] Content, string Tag)?> GetAsync(string name, CancellationToken cancellationToken) =>
        CallAsync<(byte[], string)?>(name, TransferTimeMax, async token =>
        {
            try
            {
                using var answer =
                    await _client.GetObjectAsync(settings.Bucket, KeyOf(name), token).ConfigureAwait(false);
                using var content = new MemoryStream((int)Math.Clamp(answer.ContentLength, 0, Array.MaxLength));
                await answer.ResponseStream.CopyToAsync(content, token).ConfigureAwait(false);
                return (content.Length == content.Capacity ? content.GetBuffer() : content.ToArray(), answer.ETag);
            }
            catch (AmazonS3Exception e) when (e.ErrorCode == "NoSuchKey")
            {
                return null;
            }
        }, cancellationToken);

    /// <summary>Null: there is no such object.</summary>
    public Task<StoredFile?> HeadAsync(string name, CancellationToken cancellationToken) =>
        CallAsync(name, QuestionTimeMax, async token =>
        {
            try
            {
                var answer =
                    await _client.GetObjectMetadataAsync(settings.Bucket, KeyOf(name), token).ConfigureAwait(false);
                return Describe(name, answer.ContentLength, answer.LastModified);
            }
            catch (AmazonS3Exception e) when (e.StatusCode == HttpStatusCode.NotFound)
            {
                return null;
            }
        }, cancellationToken);

    public Task PutAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        CallAsync(name, TransferTimeMax, token => _client.PutObjectAsync(Put(name, content), token), cancellationToken);

    /// <summary>Writes an object if it has that tag, or for null if there is none.</summary>
    /// <returns>Whether the object has this content.</returns>
    public async Task<bool> PutIfAsync(string name, string? tag, ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken)
    {
        if (!_lacksConditions && await TryConditionAsync(name, tag, content, cancellationToken).ConfigureAwait(false))
            return true;
        var there = await GetAsync(name, cancellationToken).ConfigureAwait(false);
        // A request that is repeated since its answer was lost is refused for what it wrote itself.
        if (!_lacksConditions) return there is { } found && content.Span.SequenceEqual(found.Content);
        if (there?.Tag != tag) return false;
        await PutAsync(name, content, cancellationToken).ConfigureAwait(false);
        return true;
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        CallAsync(name, QuestionTimeMax, async token =>
        {
            try
            {
                return await _client.DeleteObjectAsync(settings.Bucket, KeyOf(name), token).ConfigureAwait(false);
            }
            catch (AmazonS3Exception e) when (e.ErrorCode == "NoSuchKey")
            {
                return null;
            }
        }, cancellationToken);

    public async Task<FolderListing> ListAsync(string folder, CancellationToken cancellationToken)
    {
        var prefix = KeyOf(folder == "" ? "" : folder + "/");
        var request = new ListObjectsV2Request { BucketName = settings.Bucket, Prefix = prefix, Delimiter = "/" };
        var (folders, files) = (new SortedSet<string>(StringComparer.Ordinal), new List<StoredFile>());
        do
        {
            var page =
                await CallAsync(folder, QuestionTimeMax, token => _client.ListObjectsV2Async(request, token),
                    cancellationToken).ConfigureAwait(false);
            folders.UnionWith((page.CommonPrefixes ?? []).Select(found => found[prefix.Length..^1]));
            // Consoles make a folder by an empty object of its name.
            files.AddRange((page.S3Objects ?? []).Where(found => found.Key != prefix)
                .Select(found => Describe(found.Key, found.Size, found.LastModified)));
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken : null;
        }
        while (request.ContinuationToken is not null);
        return new FolderListing([.. folders], [.. files.OrderBy(file => file.Name, StringComparer.Ordinal)]);
    }

    public void Dispose() => _client.Dispose();

    private string KeyOf(string name) => settings.Folder == "" ? name : $"{settings.Folder}/{name}";

    private static StoredFile Describe(string key, long? bytes, DateTime? written) =>
        new(Path.GetFileName(key), bytes ?? 0, written?.ToUniversalTime() ?? DateTime.UnixEpoch);

    private Task<bool> TryConditionAsync(string name, string? tag, ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken) =>
        CallAsync(name, TransferTimeMax, async token =>
        {
            var request = Put(name, content);
            if (tag is null) request.IfNoneMatch = "*";
            else request.IfMatch = tag;
            try
            {
                await _client.PutObjectAsync(request, token).ConfigureAwait(false);
                return true;
            }
            catch (AmazonS3Exception e) when (e.ErrorCode is "NoSuchKey" or "ConditionalRequestConflict"
                || e.StatusCode is HttpStatusCode.PreconditionFailed or HttpStatusCode.NotImplemented)
            {
                if (e.StatusCode == HttpStatusCode.NotImplemented) _lacksConditions = true;
                return false;
            }
        }, cancellationToken);

    private PutObjectRequest Put(string name, ReadOnlyMemory<byte> content)
    {
        if (!MemoryMarshal.TryGetArray(content, out var bytes)) bytes = content.ToArray();
        return new PutObjectRequest
        {
            BucketName = settings.Bucket, Key = KeyOf(name), ContentType = "application/octet-stream",
            // The SDK repeats a request only if it can read the body again.
            InputStream = new MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false),
            UseChunkEncoding = false, MD5Digest = Convert.ToBase64String(MD5.HashData(content.Span)),
        };
    }

    /// <exception cref="KvBackupException">The keys are refused, or there is no such bucket.</exception>
    /// <exception cref="IOException">Any other failure.</exception>
    private async Task<T> CallAsync<T>(string name, TimeSpan timeMax, Func<CancellationToken, Task<T>> call,
        CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(timeMax);
        try
        {
            return await call(limit.Token).ConfigureAwait(false);
        }
        catch (AmazonServiceException e) when (e.ErrorCode == "NoSuchBucket")
        {
            throw new KvBackupException(KvBackupError.NotFound, $"there is no bucket '{settings.Bucket}'");
        }
        catch (AmazonServiceException e) when (e.StatusCode is HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized)
        {
            throw new KvBackupException(KvBackupError.PermissionDenied,
                $"{PathOf(name)}: the store refuses ({e.ErrorCode}): check the keys and what they may do");
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"{PathOf(name)}: the store does not answer in time", e);
        }
        catch (Exception e) when (e is AmazonServiceException or AmazonClientException or HttpRequestException
            or IOException or SocketException or TimeoutException)
        {
            var cause = e.GetBaseException().Message;
            var why = e.Message.Contains(cause, StringComparison.Ordinal) ? e.Message : $"{e.Message} {cause}";
            throw new IOException($"{PathOf(name)}: {why}", e);
        }
    }
}
