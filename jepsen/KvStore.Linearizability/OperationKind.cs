namespace KvStore.Linearizability;

/// <summary>The type of a client's request.</summary>
public enum OperationKind
{
    Get,
    Put,
    Delete,
    CompareAndSwap,
    Append,
    Transaction,
}
