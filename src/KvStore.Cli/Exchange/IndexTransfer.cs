using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Exchange;

/// <summary>Finds the indexes that belong to an export, and creates those of an import.</summary>
internal static class IndexTransfer
{
    /// <summary>Returns the indexes whose whole prefix is exported, including the views of a tenant.</summary>
    /// <param name="keys">The keyspace, with the prefix of the connection string.</param>
    public static async Task<List<KvIndexDefinition>> ListAsync(IKvOperations keys, KvBytes prefix,
        TextWriter warnings, CancellationToken cancellationToken)
    {
        var indexes = await keys.Indexes.ListAsync(prefix, cancellationToken);
        foreach (var failed in indexes.Where(index => index.State == KvIndexState.Failed))
            await warnings.WriteLineAsync($"kvctl: the build of the index '{failed.Definition.Name}' has failed, so an "
                + "import will fail to build it too, unless the record is corrected");

        return [.. indexes.Where(index => index.State != KvIndexState.Dropping).Select(index => index.Definition)];
    }

    /// <summary>Creates an index unless a per-tenant index already provides it, and waits until it is built.</summary>
    /// <exception cref="CommandException">The index was not built.</exception>
    public static async Task CreateAsync(IKvOperations keys, KvIndexDefinition index, long line,
        CancellationToken cancellationToken)
    {
        try
        {
            var existing = await keys.Indexes.ListAsync(index.Prefix, cancellationToken);
            if (!existing.Any(status => status.Tenant is not null && status.Definition.Equals(index)))
                await keys.Indexes.CreateAsync(index, progress: null, cancellationToken);
        }
        catch (KvException e)
        {
            throw new CommandException(ExitCodes.Of(e), $"line {line}: the index '{Excerpt.Of(index.Name)}' was not "
                + $"created: {e.Message.TrimEnd('.')}. To import only the keys, specify --no-indexes");
        }
    }
}
