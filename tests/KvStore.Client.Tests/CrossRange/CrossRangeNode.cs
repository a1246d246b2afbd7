using KvStore.Server.Tests.EndToEnd;

namespace KvStore.Client.Tests.CrossRange;

[CollectionDefinition(Name)]
public sealed class CrossRangeNode : ICollectionFixture<SingleNode>
{
    public const string Name = "cross-range";
}
