using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Cli.PrefixUpdates;

/// <summary>Reads the progress key, and advances it together with the records. Not thread-safe.</summary>
/// <param name="shownKey">The key as messages name it.</param>
/// <param name="fingerprint">The only update whose progress is accepted.</param>
internal sealed class ProgressStore(KvClient client, KvBytes key, string shownKey, string fingerprint,
    KvWriteOptions write)
{
    /// <summary>
    /// The value that was last read or written. Commits compare the value and not its revision, because the value means
    /// the same on a promoted standby or a restored cluster.
    /// </summary>
    private KvBytes _stored;

    /// <summary>Returns null if the update has not begun.</summary>
    public async Task<UpdateProgress?> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await client.GetAsync(key, cancellationToken: cancellationToken) is { } entry ? Adopt(entry) : null;
        }
        catch (KvException e) when (IsUnsuitableKey(e))
        {
            throw Unsuitable(e);
        }
    }

    /// <summary>Stores the initial progress, unless another process has been faster. Returns the stored one.</summary>
    public async Task<UpdateProgress> CreateAsync(UpdateProgress start, CancellationToken cancellationToken)
    {
        try
        {
            var value = start.Serialize();
            var result = await client.Transaction().When(KvCompare.Missing(key)).Then(KvOperation.Put(key, value))
                .Else(KvOperation.Get(key)).CommitAsync(write, cancellationToken);
            if (!result.Succeeded) return Adopt(result.Get(0).Entry);

            _stored = value;
            return start;
        }
        catch (KvException e) when (IsUnsuitableKey(e))
        {
            throw Unsuitable(e);
        }
    }

    /// <summary>Updates those of the records that still exist, and stores the progress after them.</summary>
    /// <returns>
    /// The results for the records that existed, and the new progress. If another process has advanced the progress,
    /// nothing is written, the results are null, and the progress is that of the other process.
    /// </returns>
    public async Task<(List<KvUpdateResult>? Results, UpdateProgress Progress)> CommitAsync(
        IReadOnlyList<KvBytes> records, RecordUpdate update, UpdateProgress next, CancellationToken cancellationToken)
    {
        var value = next.Serialize();
        var result = await CommitIfUnchangedAsync(records.Select(update.UsualCondition), records.Select(update.Plain),
            value, cancellationToken);

        // A record may have been deleted or replaced. Nested transactions skip it, but cost the nodes more CPU time.
        if (!result.Succeeded && result.Get(0).Entry?.Value == _stored)
            result = await CommitIfUnchangedAsync([], records.Select(update.Guarded), value, cancellationToken);
        if (!result.Succeeded) return (null, Adopt(result.Get(0).Entry));

        _stored = value;
        return ([.. Flatten(result.Results).OfType<KvUpdateResult>()], next);
    }

    private static IEnumerable<KvOperationResult> Flatten(IEnumerable<KvOperationResult> results) =>
        results.SelectMany(each => each is KvNestedResult nested ? Flatten(nested.Results) : [each]);

    /// <remarks>
    /// The other conditions come first, because the group of the first key coordinates a commit across groups, and
    /// usually need not lock its keys.
    /// </remarks>
    private ValueTask<KvTransactionResult> CommitIfUnchangedAsync(IEnumerable<KvCompare> conditions,
        IEnumerable<KvOperation> updates, KvBytes next, CancellationToken cancellationToken) =>
        client.Transaction()
            .When(conditions.Append(KvCompare.Value(key).EqualTo(_stored)))
            .Then(updates.Append(KvOperation.Put(key, next)))
            .Else(KvOperation.Get(key))
            .CommitAsync(write, cancellationToken);

    private UpdateProgress Adopt(KvEntry? entry)
    {
        if (entry is not { Value: var value })
            throw new CommandException(ExitCode.Error, $"the update has stopped, because its progress key '{shownKey}' "
                + "was deleted; repeating the command would start again at the first record");

        var progress = Parse(value);
        if (progress.Fingerprint != fingerprint)
            throw new CommandException(ExitCode.Usage, $"the key '{shownKey}' stores the progress of another update or "
                + "prefix; repeat the original arguments exactly, or choose another --progress-key");

        _stored = value;
        return progress;
    }

    private UpdateProgress Parse(KvBytes value)
    {
        try
        {
            return UpdateProgress.Parse(value);
        }
        catch (JsonException)
        {
            throw new CommandException(ExitCode.Usage,
                $"the key '{shownKey}' exists, and is not the progress of an update; choose another --progress-key");
        }
    }

    private static bool IsUnsuitableKey(KvException error) =>
        error is KvPermissionDeniedException or { Reason: KvErrorReason.NotIndexable };

    private CommandException Unsuitable(KvException error) => new(ExitCodes.Of(error),
        $"the progress cannot be stored in '{shownKey}': {error.Message}. Choose a --progress-key that you may read "
        + "and write, and that no index covers");
}
