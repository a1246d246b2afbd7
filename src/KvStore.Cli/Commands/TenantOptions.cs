using System.CommandLine;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Commands;

/// <summary>The options that declare the tenant field of a per-tenant index.</summary>
internal sealed class TenantOptions
{
    private readonly Option<bool> _perTenant = new("--per-tenant")
    {
        Description = "Index each tenant separately, in the group of its records. The tenant is the part of the key "
            + "between PREFIX and the next slash, and is the first value of a query",
    };
    private readonly Option<int?> _segments = new("--segments")
    {
        Description = "With --per-tenant, the number of key segments that form the tenant. Default: 1", HelpName = "N",
    };
    private readonly Option<string?> _subprefix = new("--subprefix")
    {
        Description = "With --per-tenant, index only the keys that continue with this text after the tenant's slash",
        HelpName = "TEXT",
    };

    public TenantOptions(Command command)
    {
        foreach (var option in (Option[])[_perTenant, _segments, _subprefix]) command.Add(option);
    }

    /// <summary>Returns null unless the index is per tenant.</summary>
    /// <exception cref="CommandException">An option is invalid.</exception>
    public KvIndexField? Read(ParseResult parsed) =>
        (parsed.GetValue(_perTenant), parsed.GetValue(_segments), parsed.GetValue(_subprefix)) switch
        {
            (false, null, null) => null,
            (false, _, _) => throw new CommandException(ExitCode.Usage, "--segments and --subprefix need --per-tenant"),
            (_, < 1, _) => throw new CommandException(ExitCode.Usage, "--segments must be at least 1"),
            var (_, segments, subprefix) => KvIndexField.Tenant(segments ?? 1, subprefix ?? ""),
        };
}
