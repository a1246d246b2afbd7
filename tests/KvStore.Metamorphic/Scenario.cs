namespace KvStore.Metamorphic;

internal enum Scenario
{
    Standard,

    /// <summary>
    /// Half of the commands are atomic updates. The disturbed run starts at the previous cluster version, and is
    /// upgraded at a random step.
    /// </summary>
    Updates,

    /// <summary>
    /// Half of the commands use secondary indexes. The disturbed run starts at the previous cluster version, and is
    /// upgraded before the first index is created.
    /// </summary>
    Indexes,

    /// <summary>Half of the commands use a keyspace's own locks, or an index on a folded and required field.</summary>
    Tenants,
}
