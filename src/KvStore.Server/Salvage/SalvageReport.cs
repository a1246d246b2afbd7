using System.Text.Json;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Server.Salvage;

/// <summary>Writes each loss of a salvage to its report file, and keeps a bounded summary for the operator.</summary>
internal sealed class SalvageReport(JsonLinesFile file, SalvagedLayout layout) : IDisposable
{
    public const string FileName = "report.jsonl";
    private const int ShownPerKindMax = 20;

    private readonly List<string> _shown = [];
    private readonly Dictionary<string, long> _counts = [];

    /// <summary>The number of keys in the backup.</summary>
    public long Keys { get; set; }

    /// <summary>Sentences that are printed after the losses.</summary>
    public List<string> Notes { get; } = [];

    public bool IsComplete => file.Lines == 0;

    public void AddMetadata(string problem)
    {
        Begin("metadata", $"{problem}.").WriteString("reason", problem);
        file.EndLine();
    }

    public void AddLost(KeyspaceId keyspace, ReadOnlySpan<byte> key, Revision revision)
    {
        var json = Begin("lost", $"Lost: the value of {Describe(keyspace, key)}, written at revision {revision}.");
        WriteKey(json, keyspace, key);
        json.WriteNumber("revision", revision.Value);
        file.EndLine();
    }

    public void AddStale(SalvagedRange range, string reason)
    {
        var (keyspace, keys) = (range.Descriptor.Keyspace, range.Descriptor.Keys);
        var after = range.Group.MayLackOlderWrites ? Revision.Zero : range.Stored.Revision;
        var writes = range.Group.MayLackOlderWrites ? "writes of any age" : $"writes after revision {after}";

        var json = Begin("stale",
            $"May be stale: {Describe(keyspace, keys)} may lack {writes}. Group {range.Group.Id}: {reason}.");
        WriteInterval(json, keyspace, keys);
        json.WriteNumber("after_revision", after.Value);
        json.WriteString("reason", reason);
        file.EndLine();
    }

    public void AddMissing(KeyspaceId keyspace, KeyBounds keys, string reason)
    {
        var json = Begin("missing", $"Missing: {Describe(keyspace, keys)}, because {reason}.");
        WriteInterval(json, keyspace, keys);
        json.WriteString("reason", reason);
        file.EndLine();
    }

    /// <summary>Reports the keys that a prepared transaction writes if its lost decision was to commit.</summary>
    public void AddUndecided(PreparePart part)
    {
        foreach (var write in LaterWrites.InPart(part).Where(write => layout.NameOf(write.Keyspace) is not null))
            AddChanged("undecided", write.Keyspace, write.Keys, "a transaction whose outcome is lost");
    }

    /// <summary>Reports keys for which a client has requested a change that the backup does not have.</summary>
    public void AddChanged(string kind, KeyspaceId keyspace, AccessedKeys keys, string cause)
    {
        var described = keys.End is null ? Describe(keyspace, keys.Key.Span) : Describe(keyspace, keys.Bounds);
        var json = Begin(kind, $"May have changed: {described}, by {cause}.");
        if (keys.End is null) WriteKey(json, keyspace, keys.Key.Span);
        else WriteInterval(json, keyspace, keys.Bounds);
        file.EndLine();
    }

    public void Finish() => file.Finish();

    public void Print(TextWriter output, SalvageOutput target)
    {
        output.WriteLine(IsComplete ? $"The salvage is complete. The backup has all {Keys} keys."
            : $"The salvage is partial. The backup has {Keys} keys, and {target.PathOf(FileName)} lists these losses:");
        foreach (var line in _shown) output.WriteLine($"  {line}");
        foreach (var (kind, count) in _counts.Where(each => each.Value > ShownPerKindMax))
            output.WriteLine($"  The report has {count - ShownPerKindMax} more lines of the kind '{kind}'.");
        if (_counts.ContainsKey("stale") || _counts.ContainsKey("missing"))
            output.WriteLine("  A transaction that also wrote to other ranges may be incomplete.");
        if (!IsComplete && target.Key is not null)
            output.WriteLine($"  To read the report, run: {target.DecryptCommand(FileName)}");

        output.WriteLine("\nStart a node with an empty data directory and a different Token, and run:");
        output.WriteLine($"  kvctl restore {target.Path}/{SalvageBackup.FolderName}{target.KeyOption}");
        output.WriteLine("Revisions and fencing tokens then continue above the old ones. Locks are not restored.");
        if (layout.Map is null && _counts.ContainsKey("missing"))
            output.WriteLine("Only a missing etcd keyspace that had been restored before may repeat its revisions.");
        foreach (var note in Notes) output.WriteLine($"\n{note}");
    }

    public void Dispose() => file.Dispose();

    private string Describe(KeyspaceId keyspace, KeyBounds keys) =>
        (keys.Start.IsEmpty && keys.End.IsEmpty ? "all keys" : "the keys")
        + (keys.Start.IsEmpty ? "" : $" from {KeyText.Of(keys.Start.Span)}")
        + (keys.End.IsEmpty ? "" : $" before {KeyText.Of(keys.End.Span)}") + $" in keyspace {layout.NameOf(keyspace)}";

    private string Describe(KeyspaceId keyspace, ReadOnlySpan<byte> key) =>
        $"{KeyText.Of(key)} in keyspace {layout.NameOf(keyspace)}";

    private Utf8JsonWriter Begin(string kind, string summary)
    {
        _counts[kind] = _counts.GetValueOrDefault(kind) + 1;
        if (_counts[kind] <= ShownPerKindMax) _shown.Add(summary);

        var json = file.BeginLine();
        json.WriteString("kind", kind);
        return json;
    }

    private void WriteKey(Utf8JsonWriter json, KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        json.WriteString("keyspace", layout.NameOf(keyspace));
        JsonLinesFile.WriteBytes(json, "key", key);
    }

    private void WriteInterval(Utf8JsonWriter json, KeyspaceId keyspace, KeyBounds keys)
    {
        json.WriteString("keyspace", layout.NameOf(keyspace));
        JsonLinesFile.WriteBytes(json, "start", keys.Start.Span);
        JsonLinesFile.WriteBytes(json, "end", keys.End.Span);
    }
}
