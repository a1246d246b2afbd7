namespace KvStore.Bench.Suite;

internal enum SuiteKind
{
    Etcd,
    Checkout,
    Tls,
    Restart,
    Transactions,
    Scale,
    Cliffs,
    Regions,
    EtcdApi,
    EtcdCompaction,
    Ycsb,
    Sweep,
    Production,
}
