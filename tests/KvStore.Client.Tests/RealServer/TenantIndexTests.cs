using Google.Protobuf;
using KvStore.Client.Indexes;

namespace KvStore.Client.Tests.RealServer;

public sealed class TenantIndexTests(SingleNode node) : SharedNode(node)
{
    [Fact]
    public async Task A_query_is_routed_by_its_tenant_once_the_client_has_seen_the_index()
    {
        var tenant = new KvIndexField("", KvIndexFieldType.Tenant) { Subprefix = "users/" };
        await Root.Indexes.CreateAsync(new(Prefix, "name", tenant, new KvIndexField("/name")));
        var topology = Root.Dispatcher.Topology;
        var name = new Protocol.V1.IndexName
        {
            Keyspace = "default", Prefix = ByteString.CopyFromUtf8(Prefix), Name = "name",
        };

        await Patiently.UntilAsync(async () =>
        {
            await Root.Indexes.DescribeAsync(Prefix, "name");
            return topology.TenantIndexes.Contains(name);
        }, "the client's map has the index");

        Assert.Equal($"{Prefix}acme/users/", topology.TenantIndexes.FirstKeyOf(name, ["acme", "ann"]).ToStringUtf8());
        Assert.Equal(Prefix, topology.TenantIndexes.FirstKeyOf(name, []).ToStringUtf8());
        await Root.Indexes.DropAsync(Prefix, "name");
    }
}
