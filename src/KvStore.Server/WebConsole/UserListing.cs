using KvStore.StateMachine.Users;

namespace KvStore.Server.WebConsole;

internal sealed record UserView(string Name, string[] Roles, bool HasPassword);

internal sealed record PermissionView(string Keyspace, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End,
    string Access);

internal sealed record RoleView(string Name, string[] Admin, PermissionView[] Permissions);

internal sealed record UsersView(UserView[] Users, RoleView[] Roles);

/// <summary>Lists the users and roles.</summary>
internal static class UserListing
{
    public static async Task<UsersView> ReadAsync(ConsoleCalls calls)
    {
        var list = await calls.Users.ListAsync(new(), ConsoleCalls.Options);
        return new UsersView(
            [.. list.Users.Select(user => new UserView(user.Name, [.. user.Roles], user.HasPassword))],
            [
                .. list.Roles.Select(role => new RoleView(role.Name, Names((AdminPermissions)role.Admin),
                [
                    .. role.Permissions.Select(each => new PermissionView(
                        each.Keyspace is "" ? "default" : each.Keyspace, each.Start.Memory, each.End.Memory,
                        string.Join(" and ", Names((KeyPermissions)each.Rights)))),
                ])),
            ]);
    }

    private static string[] Names<T>(T flags) where T : struct, Enum =>
    [
        .. Enum.GetValues<T>().Where(flag => int.IsPow2(((IConvertible)flag).ToInt32(null)) && flags.HasFlag(flag))
            .Select(flag => flag.ToString().ToLowerInvariant()),
    ];
}
