using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.IndexedWrites;

/// <summary>
/// Test records under "acct/", and their indexes: a unique index on the email address, and an index on an array of
/// tags.
/// </summary>
internal static class Accounts
{
    public static IndexDefinition ByEmail => Index("email", new IndexField { Pointer = "/email", Lowercase = true });

    public static IndexDefinition ByTag =>
        new(Index("tag", new IndexField { Pointer = "/tags", Each = true })) { Unique = false };

    /// <summary>A unique index on the email addresses of the records "acct/TENANT/users/...".</summary>
    public static IndexDefinition ByTenantEmail =>
        Index("local", Tenant(subprefix: "users/"), new IndexField { Pointer = "/email", Required = true });

    public static IndexField Tenant(uint segments = 1, string subprefix = "") =>
        new() { Type = IndexFieldType.Tenant, Segments = segments, Subprefix = subprefix };

    public static IndexDefinition Index(string name, params IndexField[] fields) => new()
    {
        KeyspaceId = KeyspaceId.Default.Value, Prefix = Bytes("acct/"), Name = name, Unique = true, Fields = { fields },
    };

    public static string User(string email, params IEnumerable<string> tags) =>
        $$"""{"email":"{{email}}","tags":[{{string.Join(',', tags.Select(tag => $"\"{tag}\""))}}]}""";

    public static TransactionOperation Merge(string key, string patch) =>
        new() { Put = new() { Key = Bytes(key), Update = new() { JsonMergePatch = Bytes(patch) } } };

    public static NodeError ErrorOf(CommandResult result)
    {
        Assert.NotEqual(CommandStatus.Ok, result.Status);
        return NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "");
    }
}
