using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.Runtime.Internal;
using Amazon.S3;
using Amazon.S3.Model;

namespace KvStore.Backup.Storage;

/// <summary>
/// Sends the requests for the objects under one folder of a bucket. The AWS SDK retries transient failures. Each file
/// is small enough for a single PUT, so no incomplete multipart upload is ever left behind.
/// </summary>
internal sealed class S3Bucket(S3Settings settings) : IDisposable
{
    /// <summary>
    /// The timeout of a transfer, which is well below the 15 minutes after which a request signature expires.
    /// </summary>
    private static readonly TimeSpan TransferTimeMax = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RequestTimeMax = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The delay before a throttled request is retried. Cloudflare R2 and Google Cloud Storage accept one write per
    /// second to each object.
    /// </summary>
    private static readonly TimeSpan ThrottledPause = TimeSpan.FromSeconds(1.1);
    private const int ThrottledRetriesMax = 3;

    private const int VersionsPerPage = 50;

    private readonly AmazonS3Client _client = settings.NewClient();

    /// <summary>Whether the store has refused or ignored a conditional write.</summary>
    private volatile bool _lacksConditions;

    private volatile bool _isVersioned;

    /// <summary>
    /// Whether ETags are sent in If-Match without their quotes, which Ceph RGW and DigitalOcean Spaces require.
    /// </summary>
    private volatile bool _unquotesTags;

    /// <summary>The address of the store, or null for AWS.</summary>
    public Uri? Endpoint => settings.Endpoint;

    /// <summary>Whether a response has shown that the bucket keeps the old versions of its objects.</summary>
    public bool IsVersioned => _isVersioned;

    public string PathOf(string name) => $"{S3Settings.Scheme}{settings.Bucket}/{KeyOf(name)}".TrimEnd('/');

    /// <summary>Returns the content and the ETag of an object, or null if it does not exist.</summary>
    public Task<(byte[] Content, string Tag)?> GetAsync(string name, CancellationToken cancellationToken) =>
        CallAsync<(byte[], string)?>(name, TransferTimeMax, async token =>
        {
            try
            {
                using var response =
                    await _client.GetObjectAsync(settings.Bucket, KeyOf(name), token).ConfigureAwait(false);
                NoteVersion(response.VersionId);
                using var content = new MemoryStream((int)Math.Clamp(response.ContentLength, 0, Array.MaxLength));
                await response.ResponseStream.CopyToAsync(content, token).ConfigureAwait(false);
                return (content.Length == content.Capacity ? content.GetBuffer() : content.ToArray(), response.ETag);
            }
            catch (AmazonS3Exception e) when (e.ErrorCode == "NoSuchKey")
            {
                return null;
            }
        }, cancellationToken);

    /// <summary>Returns the metadata of an object, or null if it does not exist.</summary>
    public Task<StoredFile?> HeadAsync(string name, CancellationToken cancellationToken) =>
        CallAsync(name, RequestTimeMax, async token =>
        {
            try
            {
                return await DescribeAsync(name, token).ConfigureAwait(false);
            }
            catch (AmazonS3Exception e) when (e.StatusCode == HttpStatusCode.NotFound)
            {
                return null;
            }
        }, cancellationToken);

    public Task PutAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        CallAsync(name, TransferTimeMax, token => _client.PutObjectAsync(Put(name, content), token), cancellationToken);

    /// <summary>Writes an object only if it has the given ETag or, for null, if it does not exist.</summary>
    /// <returns>Whether the object now has the given content.</returns>
    public async Task<bool> PutIfAsync(string name, string? tag, ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken)
    {
        var unquoted = _unquotesTags;
        if (!_lacksConditions && await TryAsync(unquoted).ConfigureAwait(false)) return true;
        var existing = await GetAsync(name, cancellationToken).ConfigureAwait(false);
        if (!_lacksConditions && tag is not null && existing?.Tag == tag)
        {
            // The condition failed although the object is unchanged. Retry with the ETag's quotes added or removed,
            // because stores differ in which form they accept.
            if (await TryAsync(!unquoted).ConfigureAwait(false))
            {
                _unquotesTags = !unquoted;
                return true;
            }
            existing = await GetAsync(name, cancellationToken).ConfigureAwait(false);
        }
        // Report success if the object already has the new content. After a lost response, the retry fails its
        // condition because the first attempt wrote the object.
        if (!_lacksConditions) return existing is { } found && content.Span.SequenceEqual(found.Content);
        if (existing?.Tag != tag) return false;
        await PutAsync(name, content, cancellationToken).ConfigureAwait(false);
        return true;

        Task<bool> TryAsync(bool withoutQuotes) => TryConditionAsync(name,
            tag?.Trim('"') is not { } bare ? null : withoutQuotes ? bare : $"\"{bare}\"", content, cancellationToken);
    }

    /// <summary>
    /// Tests whether the store enforces conditional writes (If-None-Match and If-Match), by rewriting an existing
    /// object under conditions that do not hold. Some stores ignore the conditions and report success. For such a
    /// store, <see cref="PutIfAsync"/> checks the condition itself by reading the object before it writes.
    /// </summary>
    public async Task<bool> EnforcesConditionsAsync(string name, ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken)
    {
        foreach (var tag in (string?[])[null, $"\"{Guid.Empty:N}\""])
            if (!_lacksConditions
                && await TryConditionAsync(name, tag, content, cancellationToken).ConfigureAwait(false))
                _lacksConditions = true;
        return !_lacksConditions;
    }

    /// <summary>
    /// Deletes an object. In a bucket with versioning, this only adds a delete marker (see <see cref="S3Versions"/>).
    /// </summary>
    public async Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        NoteVersion((await SendDeleteAsync(name, version: null, cancellationToken).ConfigureAwait(false))?.VersionId);

    public Task DeleteVersionAsync(string name, string version, CancellationToken cancellationToken) =>
        SendDeleteAsync(name, version, cancellationToken);

    /// <summary>Returns the newest versions and delete markers of one object.</summary>
    public async Task<List<S3ObjectVersion>> ListVersionsAsync(string name, CancellationToken cancellationToken)
    {
        var request =
            new ListVersionsRequest { BucketName = settings.Bucket, Prefix = KeyOf(name), MaxKeys = VersionsPerPage };
        var page = await CallAsync(name, RequestTimeMax, token => _client.ListVersionsAsync(request, token),
            cancellationToken).ConfigureAwait(false);
        return (page.Versions ?? []).FindAll(version => version.Key == request.Prefix);
    }

    /// <summary>Lists a folder page by page. The store may skip the names up to <paramref name="after"/>.</summary>
    public async IAsyncEnumerable<FolderListing> ListAsync(string folder, string after,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var prefix = KeyOf(folder == "" ? "" : folder + "/");
        var request = new ListObjectsV2Request { BucketName = settings.Bucket, Prefix = prefix, Delimiter = "/" };
        if (after != "") request.StartAfter = prefix + after;
        do
        {
            var page =
                await CallAsync(folder, RequestTimeMax, token => _client.ListObjectsV2Async(request, token),
                    cancellationToken).ConfigureAwait(false);
            // Skip the empty object with the folder's own name, which web consoles create to represent a folder.
            var files = (page.S3Objects ?? []).Where(found => found.Key != prefix);
            yield return new FolderListing([.. (page.CommonPrefixes ?? []).Select(found => found[prefix.Length..^1])],
                [.. files.Select(found => Describe(found.Key, found.Size, found.LastModified))]);
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken : null;
        }
        while (request.ContinuationToken is not null);
    }

    public void Dispose() => _client.Dispose();

    private string KeyOf(string name) => settings.Folder == "" ? name : $"{settings.Folder}/{name}";

    private void NoteVersion(string? version)
    {
        if (version is not (null or "" or "null")) _isVersioned = true;
    }

    private Task<DeleteObjectResponse?> SendDeleteAsync(string name, string? version,
        CancellationToken cancellationToken) =>
        CallAsync<DeleteObjectResponse?>(name, RequestTimeMax, async token =>
        {
            var request =
                new DeleteObjectRequest { BucketName = settings.Bucket, Key = KeyOf(name), VersionId = version };
            try
            {
                return await _client.DeleteObjectAsync(request, token).ConfigureAwait(false);
            }
            catch (AmazonS3Exception e) when (e.ErrorCode is "NoSuchKey" or "NoSuchVersion")
            {
                return null;
            }
        }, cancellationToken);

    private async Task<StoredFile?> DescribeAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            var response = await _client.GetObjectMetadataAsync(settings.Bucket, KeyOf(name), cancellationToken)
                .ConfigureAwait(false);
            return Describe(name, response.ContentLength, response.LastModified);
        }
        catch (AmazonS3Exception e) when (e.StatusCode is HttpStatusCode.BadRequest or HttpStatusCode.Forbidden)
        {
            // The response to HEAD has no body. The request is repeated as a GET, whose response names the cause, such
            // as ExpiredToken.
            using var response =
                await _client.GetObjectAsync(settings.Bucket, KeyOf(name), cancellationToken).ConfigureAwait(false);
            return Describe(name, response.ContentLength, response.LastModified);
        }
    }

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
            catch (AmazonS3Exception e) when (e.ErrorCode == "NoSuchKey"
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
            // Use a seekable stream, because the AWS SDK retries a request only if it can read the body again.
            InputStream = new MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false),
            UseChunkEncoding = false, MD5Digest = Convert.ToBase64String(MD5.HashData(content.Span)),
        };
    }

    /// <exception cref="KvBackupException">The credentials, the clock, the region or the bucket is wrong.</exception>
    /// <exception cref="IOException">Any other failure.</exception>
    private async Task<T> CallAsync<T>(string name, TimeSpan timeMax, Func<CancellationToken, Task<T>> call,
        CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.ExpireAfter(timeMax);
        try
        {
            return await RetryAsync(call, limit.Token).ConfigureAwait(false);
        }
        catch (AmazonServiceException e) when (IsExpiry(e))
        {
            throw new KvBackupException(KvBackupError.PermissionDenied,
                $"{PathOf(name)}: the temporary credentials have expired or are invalid ({e.ErrorCode}), and no newer "
                + "ones were found. Renew them and run the command again.", e);
        }
        catch (AmazonServiceException e) when (e.ErrorCode == "NoSuchBucket")
        {
            throw new KvBackupException(KvBackupError.NotFound, $"there is no bucket '{settings.Bucket}'");
        }
        catch (AmazonServiceException e) when (e.ErrorCode == "RequestTimeTooSkewed")
        {
            throw new KvBackupException(KvBackupError.PermissionDenied,
                $"{PathOf(name)}: the store rejected the time of the request. Synchronize this machine's clock with "
                + $"that of the store, which is at {HeaderOf(e, "Date") ?? "an unknown time"}.", e);
        }
        catch (AmazonServiceException e) when (e.StatusCode == HttpStatusCode.MovedPermanently
            || e.ErrorCode is "AuthorizationHeaderMalformed" or "IllegalLocationConstraintException")
        {
            throw new KvBackupException(KvBackupError.InvalidArgument,
                $"{PathOf(name)}: the store does not serve the bucket in region {settings.Region} at this address. "
                + (HeaderOf(e, "x-amz-bucket-region") is { } region && region != settings.Region
                    ? $"Set AWS_REGION={region}." : $"Check AWS_REGION and AWS_ENDPOINT_URL: {e.Message}"), e);
        }
        catch (AmazonServiceException e) when (e.StatusCode is HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized)
        {
            throw new KvBackupException(KvBackupError.PermissionDenied,
                $"{PathOf(name)}: the store denied access ({e.ErrorCode}): check the keys and their permissions");
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"{PathOf(name)}: the store did not respond within {timeMax.TotalSeconds} s", e);
        }
        catch (Exception e) when (e is AmazonServiceException or AmazonClientException or HttpRequestException
            or IOException or SocketException or TimeoutException)
        {
            var cause = e.GetBaseException().Message;
            var why = e.Message.Contains(cause, StringComparison.Ordinal) ? e.Message : $"{e.Message} {cause}";
            throw new IOException($"{PathOf(name)}: {why}", e);
        }
    }

    /// <summary>
    /// Retries a request once with reloaded credentials, and a few times if it is throttled or conflicts with a
    /// concurrent request. Such a conflict does not mean that the condition of a write has failed.
    /// </summary>
    private async Task<T> RetryAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        var (throttled, renewed) = (0, false);
        while (true)
        {
            var keys = settings.Keys is null
                ? null : await settings.Keys.CurrentAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                return await call(cancellationToken).ConfigureAwait(false);
            }
            catch (AmazonServiceException e) when (keys is not null && !renewed
                && (IsExpiry(e) || e.StatusCode is HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized))
            {
                renewed = true;
                if (!await settings.Keys!.TryRenewAsync(keys, cancellationToken).ConfigureAwait(false)) throw;
            }
            catch (AmazonServiceException e) when (throttled < ThrottledRetriesMax
                && (e.StatusCode == HttpStatusCode.TooManyRequests
                    || e.ErrorCode is "SlowDown" or "ConditionalRequestConflict"))
            {
                throttled++;
                await Ambient.Delay(ThrottledPause, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private static string? HeaderOf(AmazonServiceException e, string name) =>
        e.InnerException is HttpErrorResponseException { Response: var response } && response.IsHeaderPresent(name)
            ? response.GetHeaderValue(name) : null;

    private static bool IsExpiry(AmazonServiceException e) =>
        e.ErrorCode is "ExpiredToken" or "TokenRefreshRequired" or "InvalidToken";
}
