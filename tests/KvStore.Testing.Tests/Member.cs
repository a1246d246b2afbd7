using KvStore.Client;
using KvStore.Collections;

namespace KvStore.Testing.Tests;

/// <summary>The record of the collection tests, with its indexes.</summary>
public sealed record Member(int Id, string? Email, string City = "Oslo", int Age = 0)
{
    public static KvIndex<Member> ByEmail { get; } = KvIndex.Unique<Member>("email", member => member.Email);

    public static KvIndex<Member> ByCity { get; } = KvIndex.On<Member>("city", m => m.City, m => m.Age);

    public static KvCollection<Member> Collection(IKvOperations keys, params KvIndex<Member>[] indexes) =>
        new(keys, "members", member => [member.Id], indexes);
}
