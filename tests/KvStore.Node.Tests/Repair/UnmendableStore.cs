using KvStore.Node.Tests.Cluster;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Repair;

/// <summary>A store that cannot mend single records, so its corrupt replica must be rebuilt.</summary>
internal sealed class UnmendableStore(IRecordStore inner) : ForwardingRecordStore(inner);
