namespace KvStore.Client;

/// <summary>
/// The current state does not allow the operation, for example an increment of a value that is not a number. Nothing
/// was applied.
/// </summary>
public sealed class KvPreconditionFailedException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvPreconditionFailedException(string message, KvOutcome outcome = KvOutcome.NotApplied,
        Exception? inner = null) : base(message, outcome, inner)
    {
    }

    /// <summary>
    /// For <see cref="KvErrorReason.OutOfBounds"/>, the integer that the refused update found, and otherwise null.
    /// </summary>
    public long? CurrentValue { get; init; }

    /// <summary>The name of the index that has caused the error, or null.</summary>
    public string? Index { get; init; }

    /// <summary>
    /// For a write with <see cref="KvErrorReason.UniqueViolation"/>, the values that are taken, as a JSON array.
    /// </summary>
    /// <remarks>With <see cref="KvTransport.Unary"/>, it is null if the array exceeds about 2 KiB.</remarks>
    public string? IndexValues { get; init; }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
