using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal.Operations;

/// <summary>Decides which of the operations that wait behind a write can follow it in the same batch.</summary>
/// <remarks>
/// If a node refuses a write for a cause that can pass, it must refuse the later ones too. That holds for writes of the
/// same kind with the same fence.
/// </remarks>
/// <param name="first">The write, with its route and session.</param>
/// <param name="bytesLeft">The size to which the riders are limited.</param>
/// <param name="takesReads">Whether a get may follow a small put as a <see cref="LoggedRead"/>.</param>
/// <param name="countMax">The number to which the riders are limited.</param>
internal struct RiderLimits(Operation first, int bytesLeft, bool takesReads, int countMax = int.MaxValue)
{
    /// <summary>An upper bound of the bytes that an operation takes besides its key, its values and its lock.</summary>
    private const int OverheadBytes = 64;

    /// <summary>A logged read returns the value of the put before it, which the session then has to store.</summary>
    private const int ReadValueBytesMax = 4 << 10;

    /// <summary>
    /// A transaction can return a large value. A node refuses the results beyond 16 MiB, also in every retry.
    /// </summary>
    private const int LargeResultsMax = 8;

    private int _bytesLeft = bytesLeft;
    private int _count, _largeResults;
    private Operation? _lastRidingWrite;

    public bool TryAdd(Operation next)
    {
        var isRead = !next.IsWrite || next.IsLoggedRead;
        var isCompatible = isRead
            ? takesReads && !next.IsOfTransaction
                && (_lastRidingWrite ?? first) is { Kind: OperationKind.Put, Value.Length: <= ReadValueBytesMax }
            : next.Kind == first.Kind && next.FenceToken == first.FenceToken && next.ClusterId == first.ClusterId;
        var hasOtherSession = next.Sequence != 0 && next.Session != first.Session;
        if (!isCompatible || hasOtherSession || next.IsClaimed) return false;
        if (next.Keyspace != first.Keyspace || !next.Key.Span.SequenceEqual(first.Key.Span)) return false;

        _bytesLeft -= OverheadBytes + next.Key.Length + next.Value.Length + next.Expectation.ExpectedValue.Length
            + (next.FenceLock?.Length ?? 0);
        if (_bytesLeft < 0 || ++_count > countMax) return false;
        if (next.MayReturnValue && ++_largeResults > LargeResultsMax) return false;

        if (!isRead) _lastRidingWrite = next;
        return true;
    }
}
