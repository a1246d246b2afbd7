namespace KvStore.Linearizability;

/// <summary>Why an operation of a cycle must precede the next one.</summary>
/// <param name="Kind">One of <c>write-write</c>, <c>write-read</c>, <c>read-write</c> and <c>real time</c>.</param>
/// <param name="Key">The key that both operations accessed, or null for an edge of real time.</param>
/// <param name="Explanation">A sentence that refers to the operations of the cycle as T1, T2 and so on.</param>
public sealed record DependencyEdge(string Kind, string? Key, string Explanation)
{
    internal const string WriteWrite = "write-write", WriteRead = "write-read", ReadWrite = "read-write";
    internal const string RealTime = "real time";
}
