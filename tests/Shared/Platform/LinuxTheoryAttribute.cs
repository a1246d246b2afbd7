namespace KvStore.Tests.Platform;

/// <summary>A test that is skipped on other systems and in the portable mode.</summary>
public sealed class LinuxTheoryAttribute : TheoryAttribute
{
    public LinuxTheoryAttribute(string feature) =>
        Skip = TestPlatform.IsLinux ? null : $"The test needs Linux for {feature}.";
}
