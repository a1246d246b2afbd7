using System.Collections;
using System.Text;
using System.Text.Json;
using KvStore.Server.Configuration;
using KvStore.Server.Salvage;
using KvStore.Storage.Engine.Faster;
using ZstdSharp;

namespace KvStore.Cli.Tests.Salvage;

/// <summary>One salvage inside the test process, and the files that it has written.</summary>
internal sealed class SalvageRun : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("kvstore-salvage-").FullName;

    public SalvageRun(KvStoreServerOptions node, FasterOptions? stores = null, string? target = null)
    {
        Target = target ?? Path.Combine(_home, "out");
        string[] key = node.EncryptionKeyFile == ""
            ? [] : ["--EncryptionKeyFile", node.EncryptionKeyFile, "--allow-plaintext"];

        using var text = new StringWriter();
        ExitCode = new SalvageCommand(text, text) { Stores = stores ?? new FasterOptions() }
            .Run([Target, "--DataDirectory", node.DataDirectory, .. key], new Hashtable());
        Output = text.ToString();
    }

    public string Target { get; }

    public string Backup => Path.Combine(Target, "backup");

    public int ExitCode { get; }

    public string Output { get; }

    public List<JsonElement> Report => LinesOf("report.jsonl");

    /// <summary>Returns the lines of the files next to the backup that match a pattern.</summary>
    public List<JsonElement> LinesOf(string pattern) =>
        [.. Directory.GetFiles(Target, pattern).SelectMany(File.ReadLines).Select(line => JsonElement.Parse(line))];

    /// <summary>Returns the keys of the backup. No key may occur twice, even in different keyspaces.</summary>
    public Dictionary<string, (string Keyspace, string Value)> ReadBackup()
    {
        var manifest = JsonElement.Parse(File.ReadAllText($"{Backup}/manifest.json")).GetProperty("manifest");
        var keyspaces = manifest.GetProperty("ranges").EnumerateArray()
            .ToDictionary(range => range.GetProperty("range").GetUInt64(), range => range.Text("keyspace")!);

        using var zstd = new Decompressor();
        Dictionary<string, (string, string)> keys = [];
        foreach (var file in manifest.GetProperty("files").EnumerateArray())
        {
            if (!keyspaces.TryGetValue(file.GetProperty("range").GetUInt64(), out var keyspace)) continue;

            var text = Encoding.UTF8.GetString(zstd.Unwrap(File.ReadAllBytes($"{Backup}/{file.Text("name")}")));
            foreach (var line in text.TrimEnd().Split('\n').Select(line => JsonElement.Parse(line)))
                keys.Add(line.Text("key")!, (keyspace, line.Text("value")!));
        }

        return keys;
    }

    public void Dispose() => Directory.Delete(_home, recursive: true);
}

internal static class JsonFields
{
    public static string? Text(this JsonElement json, string name) =>
        json.TryGetProperty(name, out var field) ? field.GetString() : null;
}
