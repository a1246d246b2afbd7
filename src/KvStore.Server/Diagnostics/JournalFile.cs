using System.Text.Json;
using KvStore.Node.Startup;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Diagnostics;

/// <summary>
/// Stores the journal as JSON Lines. Appended lines are not synced, so they survive a crash of the process, but not
/// necessarily a power failure. Every method throws <see cref="IOException"/> if it fails. Not thread-safe.
/// </summary>
internal sealed class JournalFile(IFileSystem files, string directory)
{
    public const string Name = "journal.jsonl";
    private const byte LineEnd = (byte)'\n';

    /// <summary>The end of the last complete write. The next write replaces any torn line after it.</summary>
    private long _length;

    public string Path { get; } = $"{directory}/{Name}";

    public int Lines { get; private set; }

    /// <summary>Skips the lines that are torn, corrupted, or of a kind that only a later release knows.</summary>
    public List<JournalRecord> Read()
    {
        ReadOnlySpan<byte> content = DurableFile.Read(files, Path);
        content = content[..(content.LastIndexOf(LineEnd) + 1)];
        (_length, Lines) = (content.Length, content.Count(LineEnd));
        var records = new List<JournalRecord>();
        foreach (var line in content.Split(LineEnd))
            if (Parse(content[line]) is { } record && Enum.IsDefined(record.Kind)) records.Add(record);
        return records;
    }

    public void Append(IReadOnlyList<JournalRecord> records)
    {
        var content = Encode(records);
        using var file = files.Open(Path, FileOpen.OpenOrCreate);
        // An operator may have deleted the file.
        var offset = Math.Min(_length, file.Length);
        file.WriteAt(content, offset);
        (_length, Lines) = (offset + content.Length, Lines + records.Count);
    }

    public void Replace(IReadOnlyList<JournalRecord> records)
    {
        var content = Encode(records);
        DurableFile.Write(files, directory, Name, content);
        (_length, Lines) = (content.Length, records.Count);
    }

    private static JournalRecord? Parse(ReadOnlySpan<byte> line)
    {
        try
        {
            return line.IsEmpty ? null : JsonSerializer.Deserialize(line, JournalJson.Default.JournalRecord);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static byte[] Encode(IReadOnlyList<JournalRecord> records)
    {
        using var content = new MemoryStream();
        foreach (var record in records)
        {
            JsonSerializer.Serialize(content, record, JournalJson.Default.JournalRecord);
            content.WriteByte(LineEnd);
        }
        return content.ToArray();
    }
}
