using Orleans.Messaging;

namespace KvStore.Orleans.Internal.Membership;

/// <summary>Lists the active silos that accept Orleans clients.</summary>
internal sealed class GatewayList(MembershipTable table, TimeSpan refreshPeriod) : IGatewayListProvider
{
    public TimeSpan MaxStaleness => refreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => InitializeGatewayListProviderAsync(CancellationToken.None);

    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken) =>
        table.InitializeMembershipTableAsync(tryInitTableVersion: false, cancellationToken);

    public Task<IList<Uri>> GetGateways() => GetGatewaysAsync(CancellationToken.None);

    public async Task<IList<Uri>> GetGatewaysAsync(CancellationToken cancellationToken) =>
    [
        .. from member in (await table.ReadAllAsync(cancellationToken)).Members
           let silo = member.Item1
           where silo is { Status: SiloStatus.Active, ProxyPort: > 0 }
           select SiloAddress.New(silo.SiloAddress.Endpoint.Address, silo.ProxyPort, silo.SiloAddress.Generation)
               .ToGatewayUri(),
    ];
}
