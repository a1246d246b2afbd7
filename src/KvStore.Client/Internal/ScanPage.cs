using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>One page of a scan.</summary>
/// <param name="Response">The node's response.</param>
/// <param name="Covered">The interval of which the page has all keys. It lies within one range.</param>
internal readonly record struct ScanPage(ScanResponse Response, KvRange Covered)
{
    /// <summary>Whether the scan began in a range that has only a part of its interval. All pages agree.</summary>
    public bool HasSeveralSnapshots { get; init; }
}
