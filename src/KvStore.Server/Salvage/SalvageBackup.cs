using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Node.Startup;
using KvStore.Server.UserManagement;
using KvStore.StateMachine;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;
using ZstdSharp;

namespace KvStore.Server.Salvage;

/// <summary>
/// Writes the salvaged state as a full backup (docs/internals/formats/backup.md) with one range per keyspace. The
/// server does not link the backup library, which needs the SDK and the client of an object store.
/// </summary>
internal sealed class SalvageBackup(SalvageOutput output, DateTimeOffset stopped, SalvagedLayout layout,
    SalvageReport report)
{
    public const string FolderName = "backup";
    private const int FileBytes = 16 << 20;

    private readonly string _folder = $"{output.Path}/{FolderName}";
    private readonly List<SalvageManifest.DataFile> _files = [];

    public void WriteData()
    {
        output.Disk.CreateDirectory(_folder);
        foreach (var keyspace in layout.Keyspaces) WriteKeys(keyspace);
        WriteLeases();
        if (layout.Meta.State?.Users is { } users)
            Store("users.zst", range: 0, count: 0, UsersService.Exported(new UserTable(users)).ToByteArray());
    }

    /// <summary>Makes the backup restorable.</summary>
    public void WriteManifest(string clusterId) => DurableFile.Write(output.Disk, _folder, "manifest.json",
        SalvageManifest.Encode(clusterId, stopped, layout, _files, output.Key));

    /// <summary>Writes in order of revision, which the restore of an etcd keyspace needs.</summary>
    private void WriteKeys(KeyspaceDescriptor keyspace)
    {
        using var lines = new Lines();
        foreach (var range in layout.Ranges.Where(range => range.Descriptor.Keyspace == keyspace.Id))
        {
            var (store, successors) = (range.Group.Store, layout.Successors(range));
            foreach (var (key, id, isTombstone) in store.NewestRecords(range.Stored))
            {
                if (isTombstone || !range.Descriptor.Contains(key) || successors.Exists(other => other.Contains(key)))
                    continue;

                if (store.TryRead(id, out var record)) WriteKey(lines, record, range);
                else report.AddLost(keyspace.Id, key, id.Revision);
                if (lines.Text.Length >= FileBytes) StoreKeys();
            }
        }

        if (lines.Count > 0) StoreKeys();

        void StoreKeys()
        {
            report.Keys += lines.Count;
            Store($"{_files.Count + 1:D6}.jsonl.zst", keyspace.Id.Value, lines.Count, lines.Text);
            lines.Clear();
        }
    }

    private void WriteKey(Lines lines, StoredRecord record, SalvagedRange range)
    {
        var json = lines.Begin();
        JsonLinesFile.WriteBytes(json, "key", record.Key);
        JsonLinesFile.WriteBytes(json, "value", record.Value);
        // A backup takes the version 0, which a wrapped counter has, for a deletion.
        json.WriteNumber("version", Math.Max(record.Version, 1));
        if (record.Lease != 0) json.WriteString("lease", NameOf(record.Lease));
        if ((record.Deadline | record.LeaseDeadline) is not 0 and var deadline)
            json.WriteString("expires", stopped + Remaining(deadline, range.Group) - DowntimeOf(range.Group));
        if (range.Descriptor.IsEtcd)
        {
            json.WriteNumber("mod_revision", record.Modified.Value);
            json.WriteNumber("create_revision", record.Create.Value);
        }

        lines.End();
    }

    private void WriteLeases()
    {
        using var lines = new Lines();
        foreach (var group in layout.Groups)
        {
            foreach (var lease in group.State?.Leases.Where(lease => !lease.Foreign) ?? [])
            {
                var prefix = layout.NameOf(new KeyspaceId(lease.KeyspaceId)) is { } keyspace ? $"{keyspace}/" : "";
                var isLive = (LeasePhase)lease.Phase == LeasePhase.Live;
                var remaining = isLive ? Remaining(lease.DeadlineUs, group) : TimeSpan.Zero;

                var json = lines.Begin();
                json.WriteString("lease", prefix + NameOf(lease.Lease));
                json.WriteNumber("ttl_ms", lease.TimeToLiveUs / 1000);
                json.WriteNumber("remaining_ms", (long)remaining.TotalMilliseconds);
                json.WriteString("at", stopped);
                lines.End();
            }
        }

        if (lines.Count > 0) Store("leases.jsonl.zst", range: 0, lines.Count, lines.Text);
    }

    private static string NameOf(ulong lease) => lease.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>Returns the time that was left when the node stopped.</summary>
    private static TimeSpan Remaining(ulong deadline, SalvagedGroup group) =>
        TimeSpan.FromMicroseconds((long)(deadline - Math.Min(deadline, group.State!.GroupTimeUs)));

    /// <summary>The deadlines of keys are in key time, which is ahead of group time by the counted downtime.</summary>
    private static TimeSpan DowntimeOf(SalvagedGroup group) =>
        TimeSpan.FromMicroseconds((long)(group.State!.KeyClock?.DowntimeUs ?? 0));

    private void Store(string name, ulong range, long count, ReadOnlySpan<byte> text)
    {
        using var compressor = new Compressor(level: 1);
        var content = compressor.Wrap(text);
        if (output.Key is { } key) content = FileCipher.Encrypt(content, key);

        DurableFile.Write(output.Disk, _folder, name, content);
        _files.Add(new(name, range, count, content.Length, Convert.ToHexStringLower(SHA256.HashData(content))));
    }

    /// <summary>The text of one data file.</summary>
    private sealed class Lines : IDisposable
    {
        private readonly MemoryStream _text = new();
        private readonly Utf8JsonWriter _json;

        public Lines() => _json = new Utf8JsonWriter(_text, JsonLinesFile.Options);

        public long Count { get; private set; }

        public ReadOnlySpan<byte> Text => _text.GetBuffer().AsSpan(0, (int)_text.Length);

        public Utf8JsonWriter Begin()
        {
            _json.WriteStartObject();
            return _json;
        }

        public void End()
        {
            _json.WriteEndObject();
            _json.Flush();
            _json.Reset();
            _text.WriteByte((byte)'\n');
            Count++;
        }

        public void Clear()
        {
            _text.SetLength(0);
            Count = 0;
        }

        public void Dispose()
        {
            _json.Dispose();
            _text.Dispose();
        }
    }
}
