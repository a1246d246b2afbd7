using KvStore.Simulation.FaultyDisks;

namespace KvStore.Simulation.DiskFaults;

/// <summary>Finds the parts of a WAL that were or were not written since a moment. It knows no format.</summary>
internal sealed class WalCoverage(Machine machine)
{
    private const int BlockBytes = 4096;

    private readonly Dictionary<string, byte[]> _earlier = ReadSegments(machine);

    /// <summary>Returns no segment unless the WAL has continued in another one, because its end is needed.</summary>
    public IEnumerable<string> FindUnchanged()
    {
        var current = ReadSegments(machine);
        var unchanged = current.Keys.Where(path =>
            _earlier.TryGetValue(path, out var earlier) && earlier.AsSpan().SequenceEqual(current[path])).ToList();
        return unchanged.Count < current.Count ? unchanged : [];
    }

    /// <summary>Returns the first changed block of a segment that existed before, or null.</summary>
    public WrittenBlock? FindFirstWritten()
    {
        foreach (var (path, content) in ReadSegments(machine).OrderBy(file => file.Key, StringComparer.Ordinal))
        {
            if (!_earlier.TryGetValue(path, out var earlier)) continue;

            var offset = content.AsSpan().CommonPrefixLength(earlier) / BlockBytes * BlockBytes;
            if (offset + BlockBytes <= content.Length)
                return new WrittenBlock(path, offset, content[offset..(offset + BlockBytes)]);
        }

        return null;
    }

    private static Dictionary<string, byte[]> ReadSegments(Machine machine) =>
        Directory.GetFiles($"{machine.Directory}/wal").Select(path => path.Replace('\\', '/'))
            .Where(path => FaultTargets.KindOf(path) == FileKinds.WalSegment)
            .ToDictionary(path => path, File.ReadAllBytes);
}
