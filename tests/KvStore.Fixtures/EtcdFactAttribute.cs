namespace KvStore.Fixtures;

/// <summary>
/// A test that needs the program etcd. Without it the test is skipped, or fails if <c>KVSTORE_REQUIRE_INTEROP=1</c>.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class EtcdFactAttribute : FactAttribute
{
    public EtcdFactAttribute()
    {
        if (EtcdProcess.Program is null && Environment.GetEnvironmentVariable("KVSTORE_REQUIRE_INTEROP") != "1")
            Skip = EtcdProcess.NotInstalled;
    }
}
