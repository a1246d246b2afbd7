namespace KvStore.Linearizability.Lists;

/// <summary>The anomalies of a list-append history. The G names are from Adya, "Weak Consistency" (1999).</summary>
public enum ListAnomalyKind
{
    /// <summary>A list contains an element that no operation wrote.</summary>
    UnwrittenElement,

    /// <summary>A list contains an element twice.</summary>
    DuplicateElement,

    /// <summary>A transaction's read contradicts its own other reads or writes.</summary>
    InternalInconsistency,

    /// <summary>A cycle of write-write dependencies.</summary>
    G0,

    /// <summary>An operation read the write of an operation that had no effect.</summary>
    G1a,

    /// <summary>An operation read a value that its writer replaced before committing.</summary>
    G1b,

    /// <summary>A cycle of write-write and write-read dependencies.</summary>
    G1c,

    /// <summary>Two committed operations replaced the same version of a key.</summary>
    LostUpdate,

    /// <summary>Two lists of one key disagree about the order of their elements.</summary>
    IncompatibleOrder,

    /// <summary>A cycle with exactly one read-write dependency, such as read skew or a stale read.</summary>
    GSingle,

    /// <summary>A cycle with several read-write dependencies, such as write skew.</summary>
    G2,
}
