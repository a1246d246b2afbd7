namespace KvStore.Bench.Suite.Ycsb;

internal enum Operation
{
    Read,
    ReadLatest,
    Update,
    Insert,
    Scan,
    ReadModifyWrite,
}
