using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Collections;

namespace KvStore.Testing.Tests;

[Collection(nameof(OneNode))]
public sealed class TenantCollectionTests(OneNode node)
{
    private static readonly KvIndex<Member> ByLogin = KvIndex.Unique<Member>("login", member => member.Login);

    private readonly KvClient _client = node.Cluster.Client.WithPrefix($"{Guid.NewGuid()}/");

    [Fact]
    public async Task AClientWithThePrefixOfATenantUsesAnOrdinaryCollection()
    {
        var members = Declare("members", ByLogin);
        await members.BuildIndexesAsync();
        await members.For("zeta").InsertAsync(new(2, "ann"));
        var acme = new KvCollection<Member>(_client.WithPrefix("t/acme/"), "members", member => [member.Id], ByLogin);

        await acme.InsertAsync(new(1, "ann"));

        Assert.Equal(1, (await acme.FindAsync(ByLogin, ["ann"]))!.Id);
        await Assert.ThrowsAsync<KvUniqueViolationException>(() => acme.InsertAsync(new(3, "ann")));
        await members.DropIndexAsync("login");
    }

    [Fact]
    public async Task EachTenantHasItsOwnRecordsAndUniqueValues()
    {
        var (members, guests) = (Declare("members", ByLogin), Declare("guests"));
        await members.BuildIndexesAsync();
        var (acme, zeta) = (members.For("acme"), members.For("zeta"));
        await zeta.InsertAsync(new(2, "ann"));
        await _client.RunAsync(async transaction =>
        {
            await acme.InsertAsync(transaction, new(1, "ann"));
            await guests.For("acme").InsertAsync(transaction, new(3, "ann"));
            Assert.Equal(1, await acme.CountAsync(transaction, ByLogin));
        });

        var taken = await Assert.ThrowsAsync<KvUniqueViolationException>(() => acme.InsertAsync(new(4, "ann")));
        Assert.Equal(("login", "acme ann"), (taken.Index, string.Join(' ', taken.Values)));
        Assert.Equal(2, (await zeta.FindAsync(ByLogin, ["ann"]))!.Id);
        Assert.Equal(1, Assert.Single((await acme.QueryAsync(ByLogin, new() { StartsWith = "a" })).Items).Id);
        Assert.Equal(1, Assert.Single((await acme.ListAsync()).Items).Id);
        Assert.Equal(["t/acme/guests/i:a3#", "t/acme/members/i:a1#", "t/zeta/members/i:a2#"],
            await _client.ScanAsync(KvRange.All).Select(entry => entry.KeyText).ToListAsync());

        await guests.DropIndexAsync("login");
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => acme.DropIndexAsync("login"));
        Assert.Single(await _client.Indexes.ListAsync());
        await members.DropIndexAsync("login");
        Assert.Empty(await _client.Indexes.ListAsync());
    }

    [Fact]
    public void DeclarationsThatWouldMixTenantsAreRefused()
    {
        Assert.Throws<KvInvalidArgumentException>(() => Declare("members").For("acme/members"));
        Assert.Throws<KvInvalidArgumentException>(() => Declare("members").For(""));
        Assert.Throws<KvInvalidArgumentException>(() => KvIndex.On<Member>("login", KvIndexField.Tenant()));
    }

    private KvTenantCollection<Member> Declare(string name, params KvIndex<Member>[] indexes) =>
        new(_client, "t/", name, member => [member.Id], indexes);

    private sealed record Member(int Id, string Login);
}
