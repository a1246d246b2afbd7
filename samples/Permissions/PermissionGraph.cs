using KvStore.Client;

namespace Samples;

/// <summary>Users and groups belong to groups, and inherit the actions that are granted to those groups.</summary>
public sealed class PermissionGraph(IKvClient client)
{
    public async Task JoinAsync(string member, string group) => await client.PutAsync(Membership(member, group), "");

    public async Task LeaveAsync(string member, string group) => await client.DeleteAsync(Membership(member, group));

    public async Task GrantAsync(string subject, string action, string resource) =>
        await client.PutAsync(Grant(subject, action, resource), "");

    public async Task RevokeAsync(string subject, string action, string resource) =>
        await client.DeleteAsync(Grant(subject, action, resource));

    /// <summary>Searches for a path from the user to a grant. All edges come from one snapshot.</summary>
    public async Task<bool> CheckAsync(string user, string action, string resource)
    {
        var snapshot = await client.SnapshotAsync([KvKey.Of("memberships").Range, KvKey.Of("access", resource).Range]);
        var (seen, pending) = (new HashSet<string> { user }, new Queue<string>([user]));
        while (pending.TryDequeue(out var subject))
        {
            if (await snapshot.GetAsync(Grant(subject, action, resource)) is not null) return true;
            await foreach (var edge in snapshot.ScanAsync(KvKey.Of("memberships", subject).Range))
                if (KvKey.Parse(edge.Key)[2].AsString() is var group && seen.Add(group)) pending.Enqueue(group);
        }
        return false;
    }

    private static KvKey Membership(string member, string group) => KvKey.Of("memberships", member, group);

    private static KvKey Grant(string subject, string action, string resource) =>
        KvKey.Of("access", resource, action, subject);
}
