using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Opens record stores with a function, which usually wraps the store of another factory.</summary>
internal sealed class WrappedRecordStores(Func<string, IRecordStore> open) : IRecordStoreFactory
{
    public IRecordStore Open(string directory) => open(directory);
}
