using System.Threading.RateLimiting;

namespace KvStore.RateLimiting.Internal;

/// <summary>
/// The result of a request for permits. Disposing it does not release the permits, because they stay used until the
/// time window ends.
/// </summary>
internal sealed class Decision : RateLimitLease
{
    public static readonly Decision Granted = new(null, null);

    public static readonly Decision Undecided =
        new("The limit is stored in KvStore, so only AcquireAsync can grant permits.", null);

    public static readonly Decision Unavailable =
        new("The KvStore cluster that stores the limit is unavailable.", null);

    /// <summary>The reason for a rejection, or null if the permits were granted.</summary>
    private readonly string? _reason;
    private readonly TimeSpan? _retryAfter;

    private Decision(string? reason, TimeSpan? retryAfter) => (_reason, _retryAfter) = (reason, retryAfter);

    public override bool IsAcquired => _reason is null;

    public override IEnumerable<string> MetadataNames =>
        ((string[])[MetadataName.ReasonPhrase.Name, MetadataName.RetryAfter.Name])
        .Where(name => TryGetMetadata(name, out _));

    public static Decision Exceeded(TimeSpan retryAfter) => new("The rate limit is exceeded.", retryAfter);

    public override bool TryGetMetadata(string metadataName, out object? metadata)
    {
        if (metadataName == MetadataName.RetryAfter.Name) metadata = _retryAfter;
        else metadata = metadataName == MetadataName.ReasonPhrase.Name ? _reason : null;
        return metadata is not null;
    }
}
