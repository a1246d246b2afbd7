using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Apis;

/// <summary>An API that has nested transactions.</summary>
internal interface ITransactionApi : IApi
{
    /// <summary>Commits gets, counts, puts and transactions without conditions.</summary>
    Task CommitAsync(IEnumerable<TransactionOperation> operations);
}
