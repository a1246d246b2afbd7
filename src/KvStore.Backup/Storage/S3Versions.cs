namespace KvStore.Backup.Storage;

/// <summary>
/// Frees the space of deleted and overwritten objects in a bucket with versioning, which would keep them forever. A
/// bucket may protect its versions on purpose, so a failure to delete them is only a warning. Thread-safe.
/// </summary>
internal sealed class S3Versions(S3Bucket bucket, Action<string> warn)
{
    private int _hasWarned;
    private volatile bool _isDenied;

    /// <summary>Deletes an object together with its earlier versions.</summary>
    public async Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        await bucket.DeleteAsync(name, cancellationToken).ConfigureAwait(false);
        int deleted;
        do deleted = await DeleteSomeOldAsync(name, cancellationToken).ConfigureAwait(false);
        while (deleted > 0);
    }

    /// <summary>
    /// Deletes one page of an object's noncurrent versions, or its delete marker if nothing else is left. Neither
    /// changes what a read returns, even while another process writes the object.
    /// </summary>
    /// <returns>The number of deleted versions.</returns>
    public async Task<int> DeleteSomeOldAsync(string name, CancellationToken cancellationToken)
    {
        if (!bucket.IsVersioned || _isDenied) return 0;
        try
        {
            var versions = await bucket.ListVersionsAsync(name, cancellationToken).ConfigureAwait(false);
            var old = versions is [{ IsDeleteMarker: true }]
                ? versions : versions.FindAll(version => version.IsLatest == false);
            foreach (var version in old)
                await bucket.DeleteVersionAsync(name, version.VersionId, cancellationToken).ConfigureAwait(false);
            return old.Count;
        }
        catch (Exception e) when (e is IOException or KvBackupException { Error: KvBackupError.PermissionDenied })
        {
            _isDenied = e is KvBackupException;
            if (Interlocked.Exchange(ref _hasWarned, 1) == 0)
                warn($"old object versions could not be deleted, so they keep using space: {e.Message}. Grant "
                    + "s3:ListBucketVersions and s3:DeleteObjectVersion, or add a lifecycle rule that expires "
                    + "noncurrent versions.");
            return 0;
        }
    }
}
