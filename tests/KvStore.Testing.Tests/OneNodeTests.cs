namespace KvStore.Testing.Tests;

/// <summary>Lets several test classes share a <see cref="OneNode"/>.</summary>
[CollectionDefinition(nameof(OneNode))]
public sealed class OneNodeTests : ICollectionFixture<OneNode>;
