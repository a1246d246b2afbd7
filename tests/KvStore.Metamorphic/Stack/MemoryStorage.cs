using System.Runtime.CompilerServices;
using KvStore.Backup.Storage;

namespace KvStore.Metamorphic.Stack;

/// <summary>In-memory backup storage whose calls complete synchronously unless a test delays them.</summary>
internal sealed class MemoryStorage(KvctlLife life, TimeProvider time) : IBackupStorage
{
    private readonly Dictionary<string, byte[]> _late = [];
    private readonly Dictionary<string, DateTimeOffset> _written = [];

    public SortedDictionary<string, byte[]> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>Selects files that exist but do not yet appear in listings.</summary>
    public Func<string, bool> IsUnlisted { get; set; } = static _ => false;

    /// <summary>Selects files that are listed, but whose lookups fail, as NFS caches missing names.</summary>
    public Func<string, bool> IsCachedAsMissing { get; set; } = static _ => false;

    /// <summary>Runs before each read, and may delay it.</summary>
    public Func<string, CancellationToken, Task> Reading { get; set; } = static (_, _) => Task.CompletedTask;

    /// <summary>Runs after each write, and may delay its answer.</summary>
    public Func<Task> Writing { get; set; } = static () => Task.CompletedTask;

    public bool ChargesPerRequest { get; set; }

    public string PathOf(string name) => Path.Combine("memory", name);

    public Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        Files.ContainsKey(name) ? throw new IOException($"{name} exists") : ReplaceAsync(name, content, default);

    public Task ReplaceAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        _written[name] = time.GetUtcNow();
        if (life.Bug == BackupBug.ManifestBeforeFiles && name.EndsWith(".zst", StringComparison.Ordinal))
            return Task.FromResult(_late[name] = content.ToArray());
        var late = _late.ToList();
        _late.Clear();
        life.Step(() => Files[name] = content.ToArray());
        foreach (var file in late) life.Step(() => Files[file.Key] = file.Value);
        return Writing();
    }

    public async Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken)
    {
        await Reading(name, cancellationToken);
        return IsCachedAsMissing(name) ? null : Files.GetValueOrDefault(name);
    }

    public Task<StoredFile?> FindAsync(string name, CancellationToken cancellationToken) =>
        Task.FromResult((Files.ContainsKey(name) || _late.ContainsKey(name)) && !IsCachedAsMissing(name)
            ? Describe(name) : null);

    public Task<FolderListing?> ListAsync(string folder, CancellationToken cancellationToken)
    {
        var prefix = folder == "" ? "" : folder + "/";
        var under = Files.Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal) && !IsUnlisted(name))
            .Select(name => name[prefix.Length..].Split('/')).ToLookup(parts => parts.Length > 1, parts => parts[0]);
        return Task.FromResult<FolderListing?>(under.Count == 0 ? null
            : new([.. under[true].Distinct()], [.. under[false].Select(name => Describe(prefix + name))]));
    }

    public async IAsyncEnumerable<string> ListNamesAsync(string folder, string after,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        foreach (var file in (await ListAsync(folder, cancellationToken))?.Files ?? [])
            if (string.CompareOrdinal(file.Name, after) > 0) yield return file.Name;
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        Task.FromResult(Files.ContainsKey(name) && life.Step(() => Files.Remove(name)));

    public Task<IAsyncDisposable> LockAsync(string folder, CancellationToken cancellationToken) =>
        Task.FromResult<IAsyncDisposable>(Stream.Null);

    public void Dispose()
    {
    }

    private StoredFile Describe(string name) =>
        new(Path.GetFileName(name), (Files.GetValueOrDefault(name) ?? _late[name]).Length, _written[name]);
}
