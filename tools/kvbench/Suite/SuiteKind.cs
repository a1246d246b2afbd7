namespace KvStore.Bench.Suite;

internal enum SuiteKind
{
    Etcd,
    Checkout,
    Tls,
    Restart,
    Transactions,
    Scale,
    EtcdApi,
    EtcdCompaction,
    Ycsb,
    Sweep,
    Production,
}
