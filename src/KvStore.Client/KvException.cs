using KvStore.Shared.Text;

namespace KvStore.Client;

/// <summary>
/// The base class of the errors that the SDK's operations report. Cancellation, a disposed client and programming
/// errors such as a null argument use the standard .NET exceptions instead.
/// </summary>
public abstract class KvException : Exception
{
    private protected KvException(string message, KvOutcome outcome, Exception? inner)
        : base(ControlCharacters.Escape(message), inner) => Outcome = outcome;

    /// <summary>
    /// Whether the same call may succeed later. The SDK has already retried retryable failures until the call's
    /// deadline. Check <see cref="OutcomeUnknown"/> before repeating a write.
    /// </summary>
    public abstract bool IsTransient { get; }

    /// <summary>
    /// The specific cause, for exception types that cover several causes. After a timeout, it is the cause of the last
    /// attempt that did not time out.
    /// </summary>
    public KvErrorReason Reason { get; init; }

    /// <summary>Whether the failed write may have taken effect.</summary>
    public KvOutcome Outcome { get; }

    /// <summary>True if the write may have taken effect or may still take effect.</summary>
    public bool OutcomeUnknown => Outcome == KvOutcome.Unknown;

    /// <summary>The error as a node has reported it, or null if the client has detected the failure.</summary>
    internal Protocol.V1.Error? Reported { get; set; }
}

/// <summary>The outcome of a failed write.</summary>
public enum KvOutcome
{
    /// <summary>The write has not taken effect and never will.</summary>
    NotApplied,
    /// <summary>The write may have taken effect or may still take effect.</summary>
    Unknown,
}
