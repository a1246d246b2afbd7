using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Cli.Commands;

internal static class UserCommand
{
    private const string PasswordSource = "entered at a prompt or read from the first line of standard input";

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("user",
            "Manages users for authentication and access control. Requires a cluster with TLS.", "kvctl user list");
        command.Add(Init(builder));
        command.Add(Add(builder));
        command.Add(Delete(builder));
        command.Add(Password(builder));
        command.Add(OfRole(builder, "grant", "Grants a role to a user.", users => users.GrantAsync));
        command.Add(OfRole(builder, "revoke", "Revokes a role from a user.", users => users.RevokeAsync));
        command.Add(builder.Runs(CommandBuilder.New("list", "Lists the users with their roles.", "kvctl user list"),
            (_, context, token) => context.WithClientAsync(
                async client => context.Print(Show(await client.Users.ListAsync(token))),
                token)));
        command.Add(builder.Runs(CommandBuilder.New("whoami",
            "Prints the authenticated user and its roles.", "kvctl user whoami"),
            (_, context, token) => context.WithClientAsync(client => WhoAmIAsync(client, context, token), token)));
        return command;
    }

    private static Command Init(CommandBuilder builder)
    {
        var (name, withPassword) = (Name(), WithPassword());
        var command = CommandBuilder.New("init",
            "Creates the first administrator and enables access control. Afterwards, the cluster serves only "
            + "authenticated users.", "kvctl user init kvctl");
        command.Add(name);
        command.Add(withPassword);
        return RunsWithPassword(builder, command, name, parsed => parsed.GetValue(withPassword),
            (_, users) => users.InitializeAsync, _ => ["admin"]);
    }

    private static Command Add(CommandBuilder builder)
    {
        var (name, withPassword) = (Name(), WithPassword());
        var roles = new Option<string[]>("--role")
        {
            Description = "A role to grant to the user; may be repeated", HelpName = "ROLE",
        };
        var command = CommandBuilder.New("add", "Creates a user.", "kvctl user add app --role app");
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
        var none = new Option<bool>("--none")
        {
            Description = "Remove the password, so that the user can authenticate only by certificate",
        };
        var command =
            CommandBuilder.New("password",
                $"Sets a user's password, which is {PasswordSource}.", "kvctl user password app");
        command.Add(name);
        command.Add(none);
        return RunsWithPassword(builder, command, name, parsed => !parsed.GetValue(none),
            (_, users) => users.SetPasswordAsync);
    }

    private static Command Delete(CommandBuilder builder)
    {
        var name = Name();
        var command = CommandBuilder.New("delete",
            "Deletes a user and cancels its calls in progress.", "kvctl user delete app");
        command.Add(name);
        return builder.Runs(command, (parsed, context, token) =>
            context.WithClientAsync(client => client.Users.DeleteAsync(parsed.GetValue(name)!, token), token));
    }

    private static Command OfRole(CommandBuilder builder, string verb, string does,
        Func<KvUsers, Func<string, string, CancellationToken, Task>> change)
    {
        var (name, role) = (Name(), new Argument<string>("ROLE") { Description = "The name of the role" });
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
                ? await PasswordInput.AskNewAsync(context.Console, user, token) : null;
            return await context.WithClientAsync(
                client => rolesOfNewUser is null ? ChangeAsync(client) : UserCreation.CreateAsync(
                    () => ChangeAsync(client), user, password, rolesOfNewUser(parsed), client, context, token),
                token);

            Task ChangeAsync(KvClient client) => change(parsed, client.Users)(user, password, token);
        });

    private static async Task WhoAmIAsync(KvClient client, CommandContext context, CancellationToken cancellationToken)
    {
        var user = await client.Users.WhoAmIAsync(cancellationToken)
            ?? throw new CommandException(ExitCode.NotFound,
                "you are not authenticated as a user: the cluster has no users, or you are using a node certificate");
        context.Print(Show([user]));
    }

    private static CommandOutput Show(IEnumerable<KvUser> users) => CommandOutput.List(["user", "roles", "password"],
        users.Select(user => (object?[])[user.Name, string.Join(',', user.Roles), user.HasPassword]));

    private static Argument<string> Name() =>
        new("NAME") { Description = "The user name. A client certificate with this name authenticates as the user" };

    private static Option<bool> WithPassword() =>
        new("--with-password") { Description = $"Set a password, which is {PasswordSource}" };
}
