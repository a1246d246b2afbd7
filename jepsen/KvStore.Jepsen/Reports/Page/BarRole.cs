namespace KvStore.Jepsen.Reports.Page;

/// <summary>How an operation relates to the verdict. The lowercase names are the page's CSS classes.</summary>
internal enum BarRole
{
    /// <summary>The operation cannot be linearized.</summary>
    Offending,

    /// <summary>The finding of an invariant check names the operation.</summary>
    Cited,

    /// <summary>The operation wrote the value that the offending operation observed.</summary>
    Source,

    /// <summary>The operation is part of the valid order that was found.</summary>
    Placed,

    /// <summary>The operation is part of an anomaly.</summary>
    Involved,

    /// <summary>The operation was concurrent with the offending operation, or its outcome is unknown.</summary>
    Neighbour,

    /// <summary>The operation is shown only for context.</summary>
    Other,
}
