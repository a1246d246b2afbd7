namespace KvStore.Protocol.Wire;

/// <summary>
/// The kind of request in a <c>kvstore.v1.Operation</c>. The values are that message's field numbers.
/// </summary>
internal enum OperationKind : byte
{
    None = 0,
    Get = 2,
    Put = 3,
    Delete = 4,
    CompareAndSwap = 5,
    Increment = 6,
    Scan = 7,
    OpenSession = 8,
    Transaction = 10,
    Load = 12,
}
