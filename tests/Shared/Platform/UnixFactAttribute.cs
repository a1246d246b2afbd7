namespace KvStore.Tests.Platform;

/// <summary>A test that is skipped on Windows.</summary>
public sealed class UnixFactAttribute : FactAttribute
{
    public UnixFactAttribute(string feature) =>
        Skip = !OperatingSystem.IsWindows() ? null : $"The test needs Linux or macOS for {feature}.";
}
