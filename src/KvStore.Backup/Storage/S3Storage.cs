using System.Collections.Immutable;

namespace KvStore.Backup.Storage;

/// <summary>Backups in a bucket, an object a file. Who has lost a claim to another kvctl changes nothing.</summary>
internal sealed class S3Storage(S3Bucket bucket, TimeProvider time) : IBackupStorage
{
    private ImmutableList<S3Claim> _claims = [];

    /// <inheritdoc cref="S3Bucket.Endpoint"/>
    public Uri? Endpoint => bucket.Endpoint;

    public string PathOf(string name) => bucket.PathOf(name);

    public async Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        await RequireClaimsAsync(cancellationToken).ConfigureAwait(false);
        if (!await bucket.PutIfAsync(name, tag: null, content, cancellationToken).ConfigureAwait(false))
            throw new IOException($"{PathOf(name)} is there already");
    }

    public async Task ReplaceAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        await RequireClaimsAsync(cancellationToken).ConfigureAwait(false);
        await bucket.PutAsync(name, content, cancellationToken).ConfigureAwait(false);
    }

    public async Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken) =>
        (await bucket.GetAsync(name, cancellationToken).ConfigureAwait(false))?.Content;

    public Task<StoredFile?> FindAsync(string name, CancellationToken cancellationToken) =>
        bucket.HeadAsync(name, cancellationToken);

    public async Task<FolderListing?> ListAsync(string folder, CancellationToken cancellationToken)
    {
        var listing = await bucket.ListAsync(folder, cancellationToken).ConfigureAwait(false);
        return listing is { Folders: [], Files: [] } ? null : listing;
    }

    public async Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        await RequireClaimsAsync(cancellationToken).ConfigureAwait(false);
        await bucket.DeleteAsync(name, cancellationToken).ConfigureAwait(false);
    }

    public async Task<IAsyncDisposable> ClaimAsync(string folder, CancellationToken cancellationToken)
    {
        var claim = await S3Claim.TakeAsync(bucket, folder, time, cancellationToken).ConfigureAwait(false);
        ImmutableInterlocked.Update(ref _claims, claims => claims.RemoveAll(old => old.IsReleased).Add(claim));
        return claim;
    }

    public void Dispose() => bucket.Dispose();

    private async Task RequireClaimsAsync(CancellationToken cancellationToken)
    {
        foreach (var claim in _claims) await claim.RequireAsync(cancellationToken).ConfigureAwait(false);
    }
}
