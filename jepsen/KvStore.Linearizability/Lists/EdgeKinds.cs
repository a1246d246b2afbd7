namespace KvStore.Linearizability.Lists;

/// <summary>Why one operation must precede another.</summary>
[Flags]
internal enum EdgeKinds : byte
{
    /// <summary>
    /// The edge starts at an auxiliary node (a junction). It has no kind of its own, and continues the edge that led
    /// into that node.
    /// </summary>
    None = 0,

    /// <summary>The second operation replaced a version that the first wrote.</summary>
    WriteWrite = 1,

    /// <summary>The second operation read a version that the first wrote.</summary>
    WriteRead = 2,

    /// <summary>The second operation replaced a version that the first read.</summary>
    ReadWrite = 4,

    /// <summary>The first operation returned before the second was called.</summary>
    RealTime = 8,

    /// <summary>
    /// A flag that is combined with another kind if the order of the two versions was inferred from call and return
    /// times, instead of from an observed list.
    /// </summary>
    Inferred = 16,

    All = WriteWrite | WriteRead | ReadWrite | RealTime | Inferred,
}
