using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Cli.Kubernetes;

/// <summary>The users of the chart's jobs, of its backup and of Prometheus. They authenticate by certificate.</summary>
internal static class ChartUsers
{
    public const string Admin = "admin";
    private const string Backup = "backup", Metrics = "metrics";

    public static IReadOnlyList<string> Names { get; } = [Admin, Backup, Metrics];

    /// <summary>Enables access control, and creates the users that are missing.</summary>
    public static async Task CreateAsync(KvClient client, CancellationToken cancellationToken)
    {
        if (await client.Users.WhoAmIAsync(cancellationToken) is null)
            await client.Users.InitializeAsync(Admin, null, cancellationToken);
        var users = await client.Users.ListAsync(cancellationToken);
        var roles = await client.Roles.ListAsync(cancellationToken);
        foreach (var (name, permission) in new[] { (Backup, KvAdmin.Backups), (Metrics, KvAdmin.Metrics) })
        {
            if (users.Any(user => user.Name == name)) continue;
            if (roles.All(role => role.Name != name)) await client.Roles.AddAsync(name, cancellationToken);
            await client.Roles.GrantAsync(name, permission, cancellationToken);
            await client.Users.AddAsync(name, null, [name], cancellationToken);
        }
    }
}
