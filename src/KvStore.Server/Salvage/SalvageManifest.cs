using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Server.Keyspaces;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Salvage;

/// <summary>Encodes the manifest of a <see cref="SalvageBackup"/> (docs/internals/formats/backup.md).</summary>
internal static class SalvageManifest
{
    /// <summary>The first backup format that has every field of an index.</summary>
    private const int Format = 6;

    /// <summary>The format of an encrypted backup.</summary>
    private const int RedactedFormat = 7;

    public static byte[] Encode(string clusterId, DateTimeOffset stopped, SalvagedLayout layout, List<DataFile> files,
        BackupKey? key)
    {
        var now = Ambient.Time.GetUtcNow();
        var leaseNumbers = layout.Groups.Select(group => group.State?.LeaseNumber ?? 0)
            .Append(layout.Map?.Floors.LeaseNumber ?? 0);
        var manifest = new JsonObject
        {
            ["format"] = Format,
            ["cluster_id"] = clusterId,
            ["started"] = now,
            ["finished"] = now,
            ["key"] = key?.Wrapped,
            ["lease_number"] = 0,
            ["newest_leases"] = new JsonArray(leaseNumbers.Max()),
            ["ranges"] = ArrayOf(layout.Keyspaces, keyspace => RangeOf(keyspace, layout, stopped)),
            ["files"] = ArrayOf(files, FileOf),
            ["definitions"] = new JsonObject
            {
                ["is_complete"] = true,
                ["last_id"] = layout.Keyspaces.Max(StoredIdOf),
                ["live"] = ArrayOf(layout.Keyspaces, keyspace => DefinitionOf(keyspace, layout.Map)),
                ["dropped"] = new JsonArray(),
            },
        };
        if (key is not null) Redact(manifest, key);

        var text = BytesOf(manifest);
        var checksum = Convert.ToHexStringLower(SHA256.HashData(text));
        var signature = key is null ? "" : $",\"hmac\":\"{key.Sign(text)}\"";
        return [.. "{\"manifest\":"u8, .. text, .. Encoding.ASCII.GetBytes($",\"sha256\":\"{checksum}\"{signature}}}")];
    }

    /// <summary>Adds the encrypted manifest, and removes the readable fields that contain keys.</summary>
    private static void Redact(JsonObject manifest, BackupKey key)
    {
        manifest["ciphertext"] = Convert.ToBase64String(FileCipher.Encrypt(BytesOf(manifest), key));
        manifest["format"] = RedactedFormat;

        foreach (var keyspace in manifest["definitions"]!["live"]!.AsArray().Cast<JsonObject>())
        {
            keyspace.Remove("spread_prefixes");
            keyspace.Remove("indexes");
        }
    }

    private static byte[] BytesOf(JsonObject manifest) => Encoding.UTF8.GetBytes(manifest.ToJsonString());

    private static JsonObject RangeOf(KeyspaceDescriptor keyspace, SalvagedLayout layout, DateTimeOffset at) => new()
    {
        ["range"] = keyspace.Id.Value,
        ["keyspace"] = keyspace.Name,
        ["keyspace_id"] = StoredIdOf(keyspace),
        ["revision"] = RevisionOf(keyspace, layout),
        ["at"] = at,
        ["complete"] = true,
        ["keys"] = new JsonObject { ["start"] = "", ["end"] = "" },
    };

    /// <summary>
    /// Returns the highest known revision. A restore continues all counters above it and above the current time, so it
    /// also covers the fencing tokens and the floors of an earlier restore, in case the clock is wrong. An etcd
    /// keyspace has its own, lower floor.
    /// </summary>
    private static ulong RevisionOf(KeyspaceDescriptor keyspace, SalvagedLayout layout)
    {
        List<ulong> known = [.. layout.Ranges.Where(range => range.Descriptor.Keyspace == keyspace.Id)
            .Select(range => range.Stored.Revision.Value)];
        var floors = layout.Map?.Floors ?? default;

        if (!keyspace.IsEtcd)
            known.AddRange(layout.Groups.Select(group => group.State?.LastFencingToken ?? 0).Append(floors.Number));
        else if (known.Count == 0)
            known.Add(floors.Etcd is { LongKeyspaces.Count: 0 } etcd ? etcd.Revision : floors.Number);
        return known.Append(keyspace.Origin?.RevisionFloor ?? 0).Max();
    }

    private static JsonObject FileOf(DataFile file) => new()
    {
        ["name"] = file.Name,
        ["range"] = file.Range,
        ["keys"] = file.Keys,
        ["bytes"] = file.Bytes,
        ["sha256"] = file.Sha256,
    };

    private static JsonObject DefinitionOf(KeyspaceDescriptor keyspace, ClusterMap? map)
    {
        var described = KeyspaceMessages.ToProto(keyspace);
        var indexes = (map?.Indexes ?? []).Where(index =>
            index.State != IndexState.Dropping && index.Definition.KeyspaceId == keyspace.Id.Value);
        return new JsonObject
        {
            ["id"] = StoredIdOf(keyspace),
            ["name"] = keyspace.Name,
            ["sharding"] = keyspace.Colocation switch
            {
                Colocation.ByPrefix => "prefix",
                Colocation.Keyspace => "never",
                _ => "anywhere",
            },
            ["etcd"] = described.Etcd,
            ["own_locks"] = described.OwnLocks,
            ["quota_bytes"] = described.QuotaBytes,
            ["created_second"] = described.CreatedUnixTimeMs / 1000,
            ["first_revision"] = described.FirstRevision,
            ["spread_prefixes"] = ArrayOf(keyspace.SpreadPrefixes, prefix => Convert.ToHexStringLower(prefix.Span)),
            ["indexes"] = ArrayOf(indexes, IndexOf),
        };
    }

    private static JsonObject IndexOf(IndexDescriptor index) => new()
    {
        ["prefix"] = Convert.ToHexStringLower(index.Definition.Prefix.Span),
        ["name"] = index.Definition.Name,
        ["unique"] = index.Definition.Unique,
        ["enforced"] = index.IsEnforced,
        ["fields"] = ArrayOf(index.Definition.Fields, FieldOf),
    };

    private static JsonObject FieldOf(IndexField field) => new()
    {
        ["pointer"] = field.Pointer,
        ["type"] = field.Type.ToString().ToLowerInvariant(),
        ["lowercase"] = field.Lowercase,
        ["each"] = field.Each,
        ["fold"] = field.Fold,
        ["required"] = field.Required,
        ["segments"] = field.Segments,
        ["subprefix"] = field.Subprefix.Length > 0 ? field.Subprefix : null,
    };

    private static ulong StoredIdOf(KeyspaceDescriptor keyspace) =>
        KeyspaceRules.IsBuiltIn(keyspace.Id) ? 0 : keyspace.Id.Value;

    private static JsonArray ArrayOf<T>(IEnumerable<T> items, Func<T, JsonNode?> convert) =>
        new(items.Select(convert).ToArray());

    /// <summary>The description of a data file.</summary>
    /// <param name="Name">The name in the backup's folder.</param>
    /// <param name="Range">The range whose keys the file has, or 0.</param>
    /// <param name="Keys">The number of lines.</param>
    /// <param name="Bytes">The stored length.</param>
    /// <param name="Sha256">The hexadecimal checksum of the stored bytes.</param>
    public sealed record DataFile(string Name, ulong Range, long Keys, long Bytes, string Sha256);
}
