namespace KvStore.StateMachine.Transactions;

/// <summary>The rules by which a transaction is checked.</summary>
public enum TransactionDialect
{
    Native,

    /// <summary>For an etcd keyspace: deeper nesting, and the overlaps of puts and deletes that etcd accepts.</summary>
    Etcd,
}
