namespace KvStore.Client;

/// <summary>
/// A lock, a leadership or a permit was lost before its holder released it, so another holder may have run at the same
/// time. Writes without its fence may have been applied after the loss.
/// </summary>
/// <remarks>
/// An exception of <c>await using</c> replaces the one that is leaving the block. This type derives from
/// <see cref="KvFencedException"/>, so that a handler of a fenced write around the block still runs.
/// </remarks>
public sealed class KvLeaseLostException : KvFencedException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvLeaseLostException(string message, KvOutcome outcome = KvOutcome.Unknown, Exception? inner = null)
        : base(message, outcome, inner) { }
}
