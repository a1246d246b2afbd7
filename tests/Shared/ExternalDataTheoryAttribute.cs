namespace KvStore.Tests;

/// <summary>A theory that is skipped when its folder of <see cref="ExternalData"/> is missing.</summary>
public sealed class ExternalDataTheoryAttribute : TheoryAttribute
{
    public ExternalDataTheoryAttribute(string folder) => Skip = ExternalData.SkipReason(folder);
}
