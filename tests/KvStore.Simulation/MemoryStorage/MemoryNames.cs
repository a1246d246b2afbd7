namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// The directory tree of an in-memory file system, both as processes see it and as a crash would leave it.
/// </summary>
internal sealed class MemoryNames
{
    /// <summary>
    /// The files and directories that processes currently see, by path. A null value marks a directory.
    /// </summary>
    private readonly SortedDictionary<string, MemoryFileContent?> _seen = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, MemoryFileContent?> _durable = new(StringComparer.Ordinal);
    /// <summary>Changes that no directory sync has made durable, in the order in which they were made.</summary>
    private readonly List<Change> _pending = [];

    private readonly record struct Change(string? From, string? To, MemoryFileContent? Content)
    {
        public Change Moved(string from, string to) => new(Moved(From, from, to), Moved(To, from, to), Content);

        private static string? Moved(string? path, string from, string to) =>
            path is not null && path.StartsWith(from + "/", StringComparison.Ordinal) ? to + path[from.Length..] : path;
    }

    public IEnumerable<MemoryFileContent> Files => _seen.Values.OfType<MemoryFileContent>();

    public MemoryFileContent? FindFile(string path) => _seen.GetValueOrDefault(path);

    public bool IsDirectory(string path) =>
        path is "/" or "." or "" || (_seen.TryGetValue(path, out MemoryFileContent? content) && content is null);

    /// <summary>
    /// Creates a directory durably. The parent is synced first, so that a pending deletion of the same name cannot
    /// remove the new directory later.
    /// </summary>
    public void AddDirectory(string path)
    {
        Sync(ParentOf(path));
        // The files of an earlier directory with this name must not reappear.
        _pending.RemoveAll(change => (change.To ?? change.From!).StartsWith(path + "/", StringComparison.Ordinal));
        foreach (string earlier in Under(_durable, path).ToArray()) _durable.Remove(earlier);
        _seen[path] = null;
        _durable[path] = null;
    }

    public void AddFile(string path, MemoryFileContent content) => Make(new Change(null, path, content));

    public void Delete(string path) => Make(new Change(path, null, null));

    /// <summary>Renames a file, or a directory with its contents, as one atomic change.</summary>
    public void Rename(string from, string to) => Make(new Change(from, to, null));

    public IEnumerable<string> Children(string directory)
    {
        string prefix = directory == "/" ? "/" : directory + "/";
        return _seen.Keys.Where(
            path => path.Length > prefix.Length && path.StartsWith(prefix, StringComparison.Ordinal)
                && path.IndexOf('/', prefix.Length) < 0);
    }

    public IReadOnlyList<string> TreeBottomUp(string directory) => [.. Under(_seen, directory).Reverse()];

    public void Sync(string directory)
    {
        int kept = 0;
        for (int i = 0; i < _pending.Count; i++)
        {
            Change change = _pending[i];
            if (!Touches(change, directory))
            {
                _pending[kept++] = change;
                continue;
            }
            Apply(_durable, change);
            // Pending changes inside a renamed directory remain pending under its new name.
            if (change is { From: { } from, To: { } to })
                for (int earlier = 0; earlier < kept; earlier++) _pending[earlier] = _pending[earlier].Moved(from, to);
        }
        _pending.RemoveRange(kept, _pending.Count - kept);
    }

    /// <summary>
    /// Returns the directory tree after a power cut. Each unsynced change is kept or lost at random, and a change that
    /// depends on a lost change is lost too.
    /// </summary>
    public MemoryNames Survivor(ref CrashDice dice)
    {
        SortedDictionary<string, MemoryFileContent?> left = new(_durable, StringComparer.Ordinal);
        CrashPattern pattern = dice.NextPattern();
        foreach (Change change in _pending)
            if (dice.KeptBytes(pattern, 1) == 1) Apply(left, change);
        MemoryNames survivor = new();
        foreach ((string path, MemoryFileContent? content) in left)
        {
            // Skip entries whose parent directory was lost. A parent sorts before its contents, so it has been handled.
            if (!survivor.IsDirectory(ParentOf(path))) continue;
            MemoryFileContent? copy = content?.Survivor(ref dice);
            survivor._seen[path] = copy;
            survivor._durable[path] = copy;
        }
        return survivor;
    }

    private void Make(Change change)
    {
        Apply(_seen, change);
        _pending.Add(change);
    }

    private static void Apply(SortedDictionary<string, MemoryFileContent?> names, Change change)
    {
        if (change.From is null) names[change.To!] = change.Content;
        else if (change.To is null) names.Remove(change.From);
        else
            foreach (string path in Under(names, change.From).ToArray())
                if (names.Remove(path, out MemoryFileContent? content))
                    names[change.To + path[change.From.Length..]] = content;
    }

    private static bool Touches(Change change, string directory) =>
        (change.From is not null && ParentOf(change.From) == directory)
            || (change.To is not null && ParentOf(change.To) == directory);

    private static IEnumerable<string> Under(SortedDictionary<string, MemoryFileContent?> names, string path) =>
        names.Keys.Where(name => name == path || name.StartsWith(path + "/", StringComparison.Ordinal));

    public static string ParentOf(string path)
    {
        int slash = path.LastIndexOf('/');
        return slash switch { < 0 => ".", 0 => "/", _ => path[..slash] };
    }
}
