using KvStore.Client.Indexes;

namespace KvStore.SdkPeer;

/// <summary>The commands for per-tenant indexes.</summary>
internal sealed class TenantCommands(Connection connection)
{
    public async Task<object[]> CreateTenantIndexAsync(string prefix, string name, int segments, string subprefix)
    {
        KvIndexField[] fields = [KvIndexField.Tenant(segments, subprefix), new("/login")];
        var status = await connection.Client.Indexes.CreateAsync(new(prefix, name, fields) { IsUnique = true });
        var tenant = status.Definition.Fields[0];
        return [tenant.Type.ToString().ToLowerInvariant(), tenant.Segments, tenant.Subprefix];
    }
}
