namespace KvStore.Linearizability;

/// <summary>
/// Thrown when a history is malformed and cannot be checked. The message gives the reason and the location, which is a
/// file and line or an operation's position in the list.
/// </summary>
public sealed class HistoryFormatException : Exception
{
    internal HistoryFormatException(string where, string reason, Exception? inner = null)
        : base($"{where}: {reason}", inner)
    {
        Where = where;
        Reason = reason;
    }

    /// <summary>
    /// The location: <c>file:line</c>, or <c>operation N</c> (0-based) for a history built in memory.
    /// </summary>
    public string Where { get; }

    /// <summary>The description of the error.</summary>
    public string Reason { get; }
}
