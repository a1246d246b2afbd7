using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Cli.Commands;

internal static class UserCommand
{
    private const string PasswordSource = "typed, or the first line of standard input";

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("user", "Works with the users of a cluster with TLS.", "kvctl user list");
        command.Add(Init(builder));
        command.Add(Add(builder));
        command.Add(Delete(builder));
        command.Add(Password(builder));
        command.Add(OfRole(builder, "grant", "Gives a user a role.", users => users.GrantAsync));
        command.Add(OfRole(builder, "revoke", "Takes a role from a user.", users => users.RevokeAsync));
        command.Add(builder.Runs(CommandBuilder.New("list", "Lists the users with their roles.", "kvctl user list"),
            (_, context, token) => context.WithClientAsync(
                async client => context.Print(Show(await client.Users.ListAsync(token).ConfigureAwait(false))),
                token)));
        command.Add(builder.Runs(CommandBuilder.New("whoami", "Prints which user you are.", "kvctl user whoami"),
            (_, context, token) => context.WithClientAsync(client => WhoAmIAsync(client, context, token), token)));
        return command;
    }

    private static Command Init(CommandBuilder builder)
    {
        var (name, withPassword) = (Name(), WithPassword());
        var command = CommandBuilder.New("init",
            "Makes the first administrator. From then on the cluster serves its users only.", "kvctl user init kvctl");
        command.Add(name);
        command.Add(withPassword);
        return RunsWithPassword(builder, command, name, parsed => parsed.GetValue(withPassword),
            (_, users) => users.InitializeAsync, _ => ["admin"]);
    }

    private static Command Add(CommandBuilder builder)
    {
        var (name, withPassword) = (Name(), WithPassword());
        var roles = new Option<string[]>("--role") { Description = "A role; may be repeated", HelpName = "ROLE" };
        var command = CommandBuilder.New("add", "Adds a user.", "kvctl user add app --role app");
        command.Add(name);
        command.Add(roles);
        command.Add(withPassword);
        return RunsWithPassword(builder, command, name, parsed => parsed.GetValue(withPassword),
            (parsed, users) =>
                (user, password, token) => users.AddAsync(user, password, parsed.GetValue(roles), token),
            parsed => parsed.GetValue(roles) ?? []);
    }

    private static Command Password(CommandBuilder builder)
    {
        var name = Name();
        var none = new Option<bool>("--none") { Description = "Take it away: the user signs in by certificate alone" };
        var command =
            CommandBuilder.New("password", $"Sets a user's password: {PasswordSource}.", "kvctl user password app");
        command.Add(name);
        command.Add(none);
        return RunsWithPassword(builder, command, name, parsed => !parsed.GetValue(none),
            (_, users) => users.SetPasswordAsync);
    }

    private static Command Delete(CommandBuilder builder)
    {
        var name = Name();
        var command = CommandBuilder.New("delete", "Deletes a user, whose running calls end.", "kvctl user delete app");
        command.Add(name);
        return builder.Runs(command, (parsed, context, token) =>
            context.WithClientAsync(client => client.Users.DeleteAsync(parsed.GetValue(name)!, token), token));
    }

    private static Command OfRole(CommandBuilder builder, string verb, string does,
        Func<KvUsers, Func<string, string, CancellationToken, Task>> change)
    {
        var (name, role) = (Name(), new Argument<string>("ROLE") { Description = "The role" });
        var command = CommandBuilder.New(verb, does, $"kvctl user {verb} ada admin");
        command.Add(name);
        command.Add(role);
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(
            client => change(client.Users)(parsed.GetValue(name)!, parsed.GetValue(role)!, token), token));
    }

    private static Command RunsWithPassword(CommandBuilder builder, Command command, Argument<string> name,
        Func<ParseResult, bool> hasPassword,
        Func<ParseResult, KvUsers, Func<string, string?, CancellationToken, Task>> change,
        Func<ParseResult, string[]>? rolesOfNewUser = null) =>
        builder.Runs(command, async (parsed, context, token) =>
        {
            var user = parsed.GetValue(name)!;
            var password = hasPassword(parsed)
                ? await PasswordInput.AskNewAsync(context.Console, user, token).ConfigureAwait(false) : null;
            return await context.WithClientAsync(
                client => rolesOfNewUser is null ? ChangeAsync(client) : ExistingUsers.CreateAsync(
                    () => ChangeAsync(client), user, password, rolesOfNewUser(parsed), client, context, token),
                token).ConfigureAwait(false);

            Task ChangeAsync(KvClient client) => change(parsed, client.Users)(user, password, token);
        });

    private static async Task WhoAmIAsync(KvClient client, CommandContext context, CancellationToken cancellationToken)
    {
        var user = await client.Users.WhoAmIAsync(cancellationToken).ConfigureAwait(false)
            ?? throw new CommandException(ExitCode.NotFound,
                "you are no user: the cluster has none, or your certificate is a node's");
        context.Print(Show([user]));
    }

    private static CommandResult Show(IEnumerable<KvUser> users) => CommandResult.List(["user", "roles", "password"],
        users.Select(user => (object?[])[user.Name, string.Join(',', user.Roles), user.HasPassword]));

    private static Argument<string> Name() =>
        new("NAME") { Description = "The user; a client's certificate of that name signs in as it" };

    private static Option<bool> WithPassword() =>
        new("--with-password") { Description = $"Give the user a password: {PasswordSource}" };
}
