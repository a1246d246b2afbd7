using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>Creates users idempotently, so that an interrupted `user init` or `user add` can be repeated.</summary>
internal static class UserCreation
{
    /// <summary>Creates the user, or succeeds if one exists with exactly these roles and this password.</summary>
    public static async Task CreateAsync(Func<Task> create, string name, string? password, IEnumerable<string> roles,
        KvClient client, CommandContext context, CancellationToken cancellationToken)
    {
        try
        {
            await create();
        }
        catch (KvPreconditionFailedException refusal) when (refusal.Reason == KvErrorReason.AlreadyExists)
        {
            var users = await client.Users.ListAsync(cancellationToken);
            if (!users.Any(user => user.Name == name && user.HasPassword == (password is not null)
                && user.Roles.ToHashSet().SetEquals(roles)))
                throw;
            if (password is not null
                && !await CanSignInAsync(name, password, context, cancellationToken))
                throw;
            context.Console.Error.WriteLine($"kvctl: user {name} already exists as requested");
        }
    }

    private static async Task<bool> CanSignInAsync(string name, string password, CommandContext context,
        CancellationToken cancellationToken)
    {
        var user = (name, new Lazy<Password>(new Password(password)));
        var asUser = context with { Credentials = context.Credentials with { User = user }, Connections = null };
        try
        {
            await using var client = await asUser.ConnectAsync(cancellationToken);
            return (await client.Users.WhoAmIAsync(cancellationToken))?.Name == name;
        }
        catch (KvPermissionDeniedException)
        {
            return false;
        }
    }
}
