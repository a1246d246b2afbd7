namespace KvStore.Linearizability.Anomalies;

/// <summary>
/// The isolation anomalies, the most severe first. The names follow Adya, "Weak Consistency" (1999), and Berenson et
/// al., "A Critique of ANSI SQL Isolation Levels" (1995).
/// </summary>
public enum AnomalyKind
{
    /// <summary>Two transactions overwrote each other in different orders on different keys (G0).</summary>
    DirtyWrite,
    /// <summary>
    /// A transaction read a value whose writer failed (G1a), or whose writer overwrote it before committing (G1b).
    /// </summary>
    DirtyRead,
    /// <summary>Transactions read each other's writes in a cycle (G1c).</summary>
    CircularFlow,
    /// <summary>Two transactions read the same version of a key and both replaced it (P4).</summary>
    LostUpdate,
    /// <summary>A transaction saw some of another transaction's writes and missed the rest (G-single, A5A).</summary>
    ReadSkew,
    /// <summary>Transactions each missed a write by the other to an existing key (G2-item, A5B).</summary>
    WriteSkew,
    /// <summary>Like write skew, but one transaction found a key absent and the other created it (G2, P3).</summary>
    Phantom,
}
