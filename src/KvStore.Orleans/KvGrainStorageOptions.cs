using Orleans.Storage;

namespace KvStore.Orleans;

/// <summary>Options of a grain storage provider. They are named options with the provider's name.</summary>
public sealed class KvGrainStorageOptions : KvOrleansOptions
{
    /// <summary>
    /// The serializer of grain state. With null, the provider uses the serializer that is registered under its name, or
    /// else the silo's default, which writes JSON.
    /// </summary>
    public IGrainStorageSerializer? GrainStorageSerializer { get; set; }
}
