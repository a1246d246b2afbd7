using System.Globalization;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Continuous;

/// <summary>
/// The folder of one log: numbered segments, each a file of writes and a manifest that is written after it.
/// </summary>
/// <param name="storage">Where backups are kept.</param>
/// <param name="name">When it was begun.</param>
/// <param name="given">The user's key; null: only what encrypted segments say openly is asked for.</param>
internal sealed class LogFolder(IBackupStorage storage, string name, byte[]? given)
{
    /// <summary>The folder of all logs, beside the full backups.</summary>
    public const string Parent = "log";

    private const int Digits = 10;

    public BackupFolder Files { get; } = new(storage, $"{Parent}/{name}");

    public string Name => $"{Parent}/{name}";

    /// <summary>Oldest first.</summary>
    public static async Task<List<LogFolder>> InAsync(IBackupStorage storage, byte[]? given,
        CancellationToken cancellationToken) =>
        [.. ((await storage.ListAsync(Parent, cancellationToken).ConfigureAwait(false))?.Folders ?? [])
            .Where(found => BackupFolder.TimeOf(found) is not null)
            .Select(found => new LogFolder(storage, found, given))];

    public static string ManifestName(long number) => $"{number:D10}.json";

    public static string FileName(long number) => $"{number:D10}.jsonl.gz";

    /// <summary>The same log, read with a key.</summary>
    public LogFolder With(byte[]? key) => new(storage, name, key);

    /// <summary>The runs of segments of which no file is missing, in order.</summary>
    public async Task<List<(long First, long Last)>> StretchesAsync(CancellationToken cancellationToken)
    {
        var names = await ListAsync(cancellationToken).ConfigureAwait(false);
        var stretches = new List<(long First, long Last)>();
        foreach (var number in Numbers(names))
        {
            if (!names.Contains(ManifestName(number)) || !names.Contains(FileName(number))) continue;
            if (stretches is [.., var open] && open.Last == number - 1) stretches[^1] = (open.First, number);
            else stretches.Add((number, number));
        }
        return stretches;
    }

    /// <summary>The numbers of the segments that have a manifest, in order.</summary>
    public async Task<List<long>> NumbersAsync(CancellationToken cancellationToken)
    {
        var names = await ListAsync(cancellationToken).ConfigureAwait(false);
        return [.. Numbers(names).Where(number => names.Contains(ManifestName(number)))];
    }

    /// <summary>Null: it has no segment.</summary>
    public async Task<LogSegment?> LastAsync(CancellationToken cancellationToken) =>
        await NumbersAsync(cancellationToken).ConfigureAwait(false) is [.., var last]
            ? await ReadAsync(last, cancellationToken).ConfigureAwait(false) : null;

    public async Task<bool> HasAsync(long number, CancellationToken cancellationToken) =>
        await Files.FindFileAsync(ManifestName(number), cancellationToken).ConfigureAwait(false) is not null;

    /// <exception cref="KvBackupException">It is missing or damaged, or the key is another one.</exception>
    public async Task<LogSegment> ReadAsync(long number, CancellationToken cancellationToken)
    {
        var segment =
            await Files.ReadSealedAsync(ManifestName(number), BackupJson.Default.LogSegment, given, cancellationToken)
                .ConfigureAwait(false);
        return segment.Number == number ? segment : throw Misplaced(number);
    }

    /// <summary>Reads segments with their files, and sees that each goes on where the one before ended.</summary>
    /// <exception cref="KvBackupException">One does not, or is missing or damaged; the file is named.</exception>
    public async Task<List<LogSegment>> CheckAsync(long first, long last, CancellationToken cancellationToken)
    {
        const int ReadTogether = 4;
        var segments = new List<LogSegment>();
        for (var next = first; next <= last; next += ReadTogether)
        {
            var reads = Enumerable.Range(0, (int)Math.Min(ReadTogether, last - next + 1)).Select(i => One(next + i));
            foreach (var segment in await Task.WhenAll(reads).ConfigureAwait(false))
            {
                if (segments is [.., var before] && !segment.Follows(before)) throw Misplaced(segment.Number);
                segments.Add(segment);
            }
        }
        return segments;

        async Task<LogSegment> One(long number)
        {
            var segment = await ReadAsync(number, cancellationToken).ConfigureAwait(false);
            await new BackupFileReader(Files, null).CheckAsync(segment.File, cancellationToken).ConfigureAwait(false);
            return segment;
        }
    }

    /// <summary>The first segment of which something holds that holds of all later ones; null: of none.</summary>
    public async Task<LogSegment?> SearchAsync(long first, long last, Func<LogSegment, bool> holds,
        CancellationToken cancellationToken)
    {
        LogSegment? found = null;
        while (first <= last)
        {
            var middle = await ReadAsync((first + last) / 2, cancellationToken).ConfigureAwait(false);
            if (holds(middle)) (found, last) = (middle, middle.Number - 1);
            else first = middle.Number + 1;
        }
        return found;
    }

    /// <summary>From here on the segment counts.</summary>
    public Task AppendAsync(LogSegment segment, BackupKey? key, CancellationToken cancellationToken) =>
        storage.CreateAsync($"{Name}/{ManifestName(segment.Number)}",
            BackupFolder.Seal(segment, BackupJson.Default.LogSegment, key), cancellationToken);

    /// <summary>Oldest first and manifest first, so that what is left at any time is whole.</summary>
    public async Task DeleteBeforeAsync(long kept, CancellationToken cancellationToken)
    {
        foreach (var number in Numbers(await ListAsync(cancellationToken).ConfigureAwait(false)))
        {
            if (number >= kept) return;
            await Files.DeleteFileAsync(ManifestName(number), cancellationToken).ConfigureAwait(false);
            await Files.DeleteFileAsync(FileName(number), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>With the newest segments, which a storage may list late.</summary>
    private async Task<HashSet<string>> ListAsync(CancellationToken cancellationToken)
    {
        var listing = await storage.ListAsync(Name, cancellationToken).ConfigureAwait(false);
        var names = (listing?.Files ?? []).Select(file => file.Name).ToHashSet();
        var next = Numbers(names).LastOrDefault(number => names.Contains(ManifestName(number))) + 1;
        for (; await HasAsync(next, cancellationToken).ConfigureAwait(false); next++)
            names.UnionWith([ManifestName(next), FileName(next)]);
        return names;
    }

    private static IEnumerable<long> Numbers(HashSet<string> names) =>
        names.Where(file => file.Length > Digits && file[..Digits].All(char.IsAsciiDigit))
            .Select(file => long.Parse(file.AsSpan(0, Digits), CultureInfo.InvariantCulture)).Distinct().Order();

    private KvBackupException Misplaced(long number) =>
        new(KvBackupError.Failed, $"{Files.PathOf(ManifestName(number))} is not the segment that follows the one before it");
}
