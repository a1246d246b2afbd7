using Grpc.Core;
using KvStore.Etcd.V3;
using AlarmAction = KvStore.Etcd.V3.AlarmRequest.Types.AlarmAction;

namespace KvStore.Metamorphic.Commands;

/// <summary>
/// The Auth and alarm calls of the etcd API. Authentication stays disabled, because enabling it would deny the SDK
/// access to the keyspace.
/// </summary>
internal static class EtcdOperatorCommands
{
    /// <summary>
    /// The member id of the test's alarms. No node has this id, so these alarms cannot be confused with an alarm that
    /// an exceeded quota raises.
    /// </summary>
    private const ulong Member = 77;

    /// <summary>Adds a randomly chosen user or role if it does not exist yet, and otherwise changes it.</summary>
    public static async Task<string> EtcdChangeUsersAsync(Step step)
    {
        var auth = new Auth.AuthClient(step.Client.Etcd);
        var (user, role, unit) = (step.OneOf("ann", "bob"), step.OneOf("red", "green"), step.Unit());
        if (!(await auth.UserListAsync(new())).Users.Contains(user))
            await auth.UserAddAsync(new() { Name = user, Options = new() { NoPassword = true } });
        if (!(await auth.RoleListAsync(new())).Roles.Contains(role)) await auth.RoleAddAsync(new() { Name = role });
        var permission = new Permission
        {
            PermType = step.OneOf(Enum.GetValues<Permission.Types.Type>()), Key = EtcdCommands.Bytes(unit),
            RangeEnd = EtcdCommands.EndOf(unit),
        };
        await (step.OneOf("grant", "grant", "permit", "permit", "revoke", "delete-user", "delete-role") switch
        {
            "grant" => auth.UserGrantRoleAsync(new() { User = user, Role = role }).ResponseAsync,
            "permit" => auth.RoleGrantPermissionAsync(new() { Name = role, Perm = permission }).ResponseAsync,
            "revoke" => auth.UserRevokeRoleAsync(new() { Name = user, Role = role }).ResponseAsync,
            "delete-user" => auth.UserDeleteAsync(new() { Name = user }).ResponseAsync,
            _ => (Task)auth.RoleDeleteAsync(new() { Role = role }).ResponseAsync,
        });
        return await DescribeAsync(step.Client.Etcd);
    }

    /// <summary>
    /// Raises or disarms an alarm. An alarm that is already raised is always disarmed, so that most puts succeed.
    /// </summary>
    public static async Task<string> EtcdToggleAlarmAsync(Step step)
    {
        var etcd = step.Client.Etcd;
        var action = await HasAlarmAsync(etcd, AlarmAction.Get) || step.Chance(50)
            ? AlarmAction.Deactivate : AlarmAction.Activate;
        return $"{action} {await HasAlarmAsync(etcd, action)}";
    }

    public static Task DisarmAsync(CallInvoker etcd) => HasAlarmAsync(etcd, AlarmAction.Deactivate);

    public static async Task<string> DescribeAsync(CallInvoker etcd)
    {
        var auth = new Auth.AuthClient(etcd);
        List<string> items =
        [
            $"alarm {await HasAlarmAsync(etcd, AlarmAction.Get)}",
            $"auth revision {(await auth.AuthStatusAsync(new())).AuthRevision}",
        ];
        foreach (var user in (await auth.UserListAsync(new())).Users)
            items.Add($"{user} {(await auth.UserGetAsync(new() { Name = user })).Roles}");
        foreach (var role in (await auth.RoleListAsync(new())).Roles)
            items.Add($"{role} {(await auth.RoleGetAsync(new() { Role = role })).Perm}");
        return Observations.List(items);
    }

    private static async Task<bool> HasAlarmAsync(CallInvoker etcd, AlarmAction action) =>
        (await new Maintenance.MaintenanceClient(etcd)
            .AlarmAsync(new() { Action = action, Alarm = AlarmType.Nospace, MemberID = Member }))
        .Alarms.Any(alarm => alarm.MemberID == Member);
}
