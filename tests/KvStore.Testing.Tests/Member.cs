using KvStore.Client;
using KvStore.Collections;

namespace KvStore.Testing.Tests;

/// <summary>The record of the collection tests, with its indexes.</summary>
public sealed record Member(int Id, string? Email, string City = "Oslo", int Age = 0)
{
    public static KvIndex<Member> ByEmail { get; } =
        new("email", member => member.Email is null ? [] : [member.Email]) { IsUnique = true };

    public static KvIndex<Member> ByCity { get; } = new("city", member => [member.City, member.Age]);

    public static KvCollection<Member> Collection(IKvOperations keys, params KvIndex<Member>[] indexes) =>
        new(keys, "members", member => [member.Id], indexes);
}
