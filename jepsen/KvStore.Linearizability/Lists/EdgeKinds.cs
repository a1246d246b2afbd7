namespace KvStore.Linearizability.Lists;

/// <summary>Why one operation must precede another.</summary>
[Flags]
internal enum EdgeKinds : byte
{
    /// <summary>The edge leaves a junction and continues the edge that entered it.</summary>
    None = 0,

    /// <summary>The second operation replaced a version that the first wrote.</summary>
    WriteWrite = 1,

    /// <summary>The second operation read a version that the first wrote.</summary>
    WriteRead = 2,

    /// <summary>The second operation replaced a version that the first read.</summary>
    ReadWrite = 4,

    /// <summary>The first operation returned before the second was called.</summary>
    RealTime = 8,

    /// <summary>Added to another kind if the order of the two versions is known only from real time.</summary>
    Inferred = 16,

    All = WriteWrite | WriteRead | ReadWrite | RealTime | Inferred,
}
