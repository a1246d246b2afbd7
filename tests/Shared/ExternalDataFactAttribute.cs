namespace KvStore.Tests;

/// <summary>A fact that is skipped when its folder of <see cref="ExternalData"/> is missing.</summary>
public sealed class ExternalDataFactAttribute : FactAttribute
{
    public ExternalDataFactAttribute(string folder) => Skip = ExternalData.SkipReason(folder);
}
