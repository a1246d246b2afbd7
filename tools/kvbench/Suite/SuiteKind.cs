namespace KvStore.Bench.Suite;

internal enum SuiteKind
{
    Etcd,
    Checkout,
    Tls,
    Encryption,
    Transactions,
    Scale,
    Cliffs,
    Regions,
    Large,
    RealData,
    Indexes,
    EtcdApi,
    EtcdCompaction,
    HttpApi,
    Ycsb,
    Sweep,
    Production,
}
