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
    RealData,
    EtcdApi,
    EtcdCompaction,
    HttpApi,
    Ycsb,
    Sweep,
    Production,
}
