using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Etcd;

/// <summary>Describes the nodes as etcd members. Every node is a member, because it serves every call.</summary>
internal sealed class EtcdMembers(KvNode node, RangeResolver ranges, EtcdPortList ports)
{
    public IEnumerable<Member> Of(EtcdKeyspace keyspace, RequestContext context)
    {
        // Clients replace their endpoints with these URLs. If a proxy terminates TLS, advertise the address that the
        // client used, because only the proxy accepts https.
        var scheme = context.Request.HasTls ? "https" : "http";
        var proxy = context.Request.IsHttps ? ClientAddresses.AuthorityOf(context) : null;
        foreach (var described in ranges.Map.Nodes)
        {
            var member = new Member
            {
                ID = described.Id.Value, PeerURLs = { $"{scheme}://{node.WithAddresses(described).PeerAddress}" },
            };
            // Like etcd, a member that has not started has no name and no client URL.
            if (described is { IsExpected: false, IsGivenUp: false })
            {
                member.Name = $"node-{described.Id}";
                if (ClientAddressOf(described, keyspace, context) is { Length: > 0 } address)
                    member.ClientURLs.Add($"{(address == proxy ? "https" : scheme)}://{address}");
            }

            yield return member;
        }
    }

    /// <summary>Returns the address at which a node serves the keyspace, or an empty string if none is known.</summary>
    private string ClientAddressOf(NodeDescriptor member, EtcdKeyspace keyspace, RequestContext context)
    {
        var address = ClientAddresses.Find(node, member, ClientAddresses.AuthorityOf(context));
        if (address.Length == 0 || ports.KeyspaceOn(context.Request.LocalPort) is null)
            return address;
        // Advertise the member's dedicated port for this keyspace. The caller selected the keyspace by port, and the
        // member's main client port would select a different one.
        return (member.Id == node.Id ? ports : EtcdPortList.Parse(member.EtcdPorts))?.PortOf(keyspace.Name) is { } port
            ? FormattableString.Invariant($"{AddressText.HostOf(address)}:{port}") : "";
    }
}
