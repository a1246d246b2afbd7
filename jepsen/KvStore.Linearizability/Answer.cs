namespace KvStore.Linearizability;

/// <summary>The result that a completed compare-and-swap or delete returned to its client.</summary>
public enum Answer
{
    /// <summary>The operation has no such result, or did not report it.</summary>
    None,

    /// <summary>A compare-and-swap found the expected value and changed the key.</summary>
    Swapped,

    /// <summary>A compare-and-swap found a different value and left the key unchanged.</summary>
    Mismatched,

    /// <summary>A delete found the key and removed it.</summary>
    Existed,

    /// <summary>A delete found that the key did not exist.</summary>
    Missing,
}
