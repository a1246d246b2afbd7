using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Collections;
using static Checks;

namespace Release8;

sealed record Customer(string Id, string Email);

/// <summary>Writes the index and the record that a KvTenantCollection of 0.8.0 stored, which the archive lacks, and reads them.</summary>
static class Stored
{
    public static Task RunAsync() => Check("a collection per tenant", async () =>
    {
        await using KvClient admin = Connect(Endpoints), client = Connect($"{Endpoints};DefaultKeyspace=tenants");
        await admin.Keyspaces.CreateAsync("tenants", new KvKeyspaceOptions { OwnLocks = true });
        var tenant = KvIndexField.Tenant(segments: 1, subprefix: "customers/");
        await client.Indexes.CreateAsync(new KvIndexDefinition("tenant/", "email", tenant, new KvIndexField("/email")) { IsUnique = true });
        await client.PutAsync("tenant/acme/customers/s:ann#", """{"id":"ann","email":"a@x"}""");

        var byEmail = KvIndex.Unique<Customer>("email", each => each.Email);
        var acme = new KvTenantCollection<Customer>(client, "tenant/", "customers", each => [each.Id], byEmail).For("acme");
        Is(("a@x", "ann"), ((await acme.GetAsync(["ann"]))?.Email, (await acme.FindAsync(byEmail, ["a@x"]))?.Id), "the stored record");
        await Throws<KvUniqueViolationException>(() => acme.PutAsync(new Customer("bob", "a@x")));
    });
}
