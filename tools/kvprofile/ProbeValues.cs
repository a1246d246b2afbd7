namespace KvStore.Profile;

/// <summary>The type of a probe's values, numbered as in the runtime.</summary>
internal enum ProbeValues
{
    None = 0,
    FourBytes = 1,
    EightBytes = 2,
    Types = 3,
    Methods = 4,
}
