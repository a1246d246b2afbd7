using System.Reflection;
using Xunit.Sdk;

namespace KvStore.Tests;

/// <summary>
/// Keeps a large pinned array alive in each test process. FASTER allocates 20 MiB of pinned arrays for each store,
/// which would cause several full collections. The collector's budget for such arrays grows with those that survive.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class HeapBallastAttribute : BeforeAfterTestAttribute
{
    /// <summary>The array is never written, and so takes no physical memory.</summary>
    private static readonly Lazy<byte[]> Ballast =
        new(() => GC.AllocateUninitializedArray<byte>(512 << 20, pinned: true));

    public override void Before(MethodInfo methodUnderTest) => GC.KeepAlive(Ballast.Value);
}
