namespace KvStore.Client;

/// <summary>The caller is not authenticated, or lacks the permission that the operation requires.</summary>
public sealed class KvPermissionDeniedException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvPermissionDeniedException(string message, KvOutcome outcome = KvOutcome.NotApplied,
        Exception? inner = null) : base(message, outcome, inner)
    {
    }

    /// <inheritdoc/>
    public override bool IsTransient => false;

    /// <summary>Whether the caller was authenticated, so that a new token would not help.</summary>
    internal bool IsDeniedByRole => Reported?.Code == Protocol.V1.ErrorCode.PermissionDenied;
}
