namespace KvStore.Linearizability.Drawing;

/// <summary>
/// How an operation in the timeline relates to the verdict. The lowercase names are the page's CSS classes.
/// </summary>
internal enum BarRole
{
    /// <summary>The operation is shown only for context.</summary>
    Other,

    /// <summary>The operation is part of the valid order that was found.</summary>
    Placed,

    /// <summary>The operation was concurrent with the offending operation, or its outcome is unknown.</summary>
    Neighbour,

    /// <summary>The operation wrote a value that the offending operation observed.</summary>
    Source,

    /// <summary>The operation cannot be linearized.</summary>
    Offending,
}
