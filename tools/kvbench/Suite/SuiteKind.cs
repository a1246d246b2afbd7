namespace KvStore.Bench.Suite;

internal enum SuiteKind
{
    Etcd,
    Checkout,
    Tls,
    Transactions,
    Scale,
    Cliffs,
    Regions,
    Large,
    EtcdApi,
    EtcdCompaction,
    HttpApi,
    Ycsb,
    Sweep,
    Production,
}
