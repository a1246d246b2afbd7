using System.Runtime.Versioning;

namespace KvStore.Tests.Platform;

/// <summary>The platform whose code the tests run.</summary>
public static class TestPlatform
{
    /// <summary>False on other systems and in the portable mode.</summary>
    [SupportedOSPlatformGuard("linux")]
    public static bool IsLinux =>
        OperatingSystem.IsLinux() && Environment.GetEnvironmentVariable("KVSTORE_PLATFORM") != "portable";
}
