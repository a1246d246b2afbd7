using System.CommandLine;
using KvStore.Cli.Certificates;
using KvStore.Cli.Output;
using KvStore.Client.Users;
using KvStore.Shared.Text;

namespace KvStore.Cli.Commands;

internal static class IssuerCommand
{
    private const string DoesTrust = """
        Trusts the tokens of an OpenID Connect issuer, or replaces its settings and keys.
        The holder of a token is the user ISSUER:SUBJECT, and has only the roles that kvctl issuer grant gives.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("issuer",
            "Manages the identity providers whose tokens (JWTs) authenticate callers.", "kvctl issuer list");
        command.Add(Trust(builder));
        command.Add(Remove(builder));
        command.Add(OfRule(builder, "grant", "Adds a rule that gives a role to the tokens with certain claims.",
            issuers => issuers.GrantAsync));
        command.Add(OfRule(builder, "revoke", "Removes a rule. Specify it exactly as it was granted.",
            issuers => issuers.RevokeAsync));
        command.Add(builder.Runs(CommandBuilder.New("list", "Lists issuers, one rule per line.", "kvctl issuer list"),
            (_, context, token) => context.WithClientAsync(async client => context.Print(CommandOutput.List(
                ["issuer", "url", "audience", "name_claim", "keys", "role", "claims", "other_audiences",
                    "accepts_client_id", "discovery_url"],
                (await client.Users.Issuers.ListAsync(token)).SelectMany(RowsOf))), token)));
        return command;
    }

    private static Command Trust(CommandBuilder builder)
    {
        var name = Name();
        var url = Text("--url", "URL", "The claim iss of the tokens, at which nodes find the issuer's keys");
        var audiences = new Option<string[]>("--audience")
        {
            Description = "A value that the claim aud must contain; if it is repeated, one of them suffices",
            HelpName = "NAME", Required = true,
        };
        var clientId = new Option<bool>("--accept-client-id")
        {
            Description = "In a token without the claim aud, the claim client_id counts as the audience",
        };
        var discovery = Text("--discovery-url", "URL", "The discovery document, if it is not below --url");
        var nameClaim = Text("--name-claim", "CLAIM", "The claim that names the holder. Default: sub");
        var keys = Text("--keys", "FILE", "The issuer's public keys as a JSON Web Key Set. Nodes then never call it");
        var authorities = Text("--issuer-ca", "FILE", "The CA of the issuer's HTTPS server. Default: the system's");
        var kubernetes = new Option<bool>("--kubernetes")
        {
            Description = "Nodes fetch the URL and the keys from the Kubernetes API server of their pods",
        };
        var command = CommandBuilder.New("trust", DoesTrust,
            "kvctl issuer trust sso --url https://login.example.com --audience kvstore");
        command.Add(name);
        Option[] options = [url, audiences, clientId, nameClaim, discovery, keys, authorities, kubernetes];
        foreach (var option in options) command.Add(option);
        return builder.Runs(command, (parsed, context, token) =>
        {
            if (parsed.GetValue(url) is null && !parsed.GetValue(kubernetes))
                throw new CommandException(ExitCode.Usage, "specify --url or --kubernetes");
            var issuer = new KvIssuer
            {
                Name = parsed.GetValue(name)!, Url = parsed.GetValue(url) ?? "",
                Audience = parsed.GetValue(audiences)![0], OtherAudiences = parsed.GetValue(audiences)![1..],
                AcceptsClientId = parsed.GetValue(clientId), DiscoveryUrl = parsed.GetValue(discovery),
                NameClaim = parsed.GetValue(nameClaim) ?? "sub", IsKubernetes = parsed.GetValue(kubernetes),
                Keys = parsed.GetValue(keys) is { } keyFile
                    ? InputFile.Read("the key set", keyFile, InputLimits.SettingsBytesMax) : null,
                Authorities = parsed.GetValue(authorities) is { } authorityFile
                    ? PemCertificates.Read("the issuer's CA file", authorityFile).ExportCertificatePems() : null,
            };
            return context.WithClientAsync(client => client.Users.Issuers.TrustAsync(issuer, token), token);
        });
    }

    private static Command Remove(CommandBuilder builder)
    {
        var name = Name();
        var command = CommandBuilder.New("remove",
            "Removes an issuer with its rules, and cancels the calls of its tokens.", "kvctl issuer remove sso");
        command.Add(name);
        return builder.Runs(command, (parsed, context, token) =>
            context.WithClientAsync(client => client.Users.Issuers.RemoveAsync(parsed.GetValue(name)!, token), token));
    }

    private static Command OfRule(CommandBuilder builder, string verb, string does,
        Func<KvIssuers, Func<string, KvIssuerRule, CancellationToken, Task>> change)
    {
        var (name, role) = (Name(), new Argument<string>("ROLE") { Description = "The name of the role" });
        var claims = new Option<string[]>("--claim")
        {
            Description = "A claim that the token must have; may be repeated. A / selects a nested claim, a value "
                + "matches any element of an array, and a trailing * matches any rest",
            HelpName = "CLAIM=VALUE", Required = true,
        };
        var command = CommandBuilder.New(verb, does, $"kvctl issuer {verb} sso app --claim groups=shop");
        command.Add(name);
        command.Add(role);
        command.Add(claims);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var rule = new KvIssuerRule { Role = parsed.GetValue(role)!, Claims = Parse(parsed.GetValue(claims)!) };
            return context.WithClientAsync(
                client => change(client.Users.Issuers)(parsed.GetValue(name)!, rule, token), token);
        });
    }

    private static Dictionary<string, string> Parse(string[] claims)
    {
        Dictionary<string, string> values = [];
        foreach (var text in claims)
        {
            if (text.Split('=', 2) is not [{ Length: > 0 } claim, { Length: > 0 } value])
                throw new CommandException(ExitCode.Usage, $"'{text}' is not a valid claim. Expected CLAIM=VALUE.");
            if (!values.TryAdd(claim, value))
                throw new CommandException(ExitCode.Usage,
                    $"the claim {claim} is given twice; to accept either value, grant two rules");
        }
        return values;
    }

    private static IEnumerable<object?[]> RowsOf(KvIssuer issuer) => issuer.Rules.DefaultIfEmpty().Select(rule =>
        (object?[])
        [
            issuer.Name, issuer.Url, issuer.Audience, issuer.NameClaim,
            issuer.IsKubernetes ? "kubernetes" : issuer.Keys is null ? "discovery" : "fixed", rule?.Role,
            rule is null ? null : string.Join(' ', rule.Claims.Select(claim => $"{claim.Key}={claim.Value}")),
            issuer.OtherAudiences.Count > 0 ? string.Join(' ', issuer.OtherAudiences) : null, issuer.AcceptsClientId,
            issuer.DiscoveryUrl,
        ]);

    private static Argument<string> Name() => new("ISSUER") { Description = "The name of the issuer in this cluster" };

    private static Option<string?> Text(string name, string placeholder, string description) =>
        new(name) { Description = description, HelpName = placeholder };
}
