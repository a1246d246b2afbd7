using System.Text.Json.Serialization;
using KvStore.Backup.Continuous;
using KvStore.Backup.Restores;
using KvStore.Backup.Standby;

namespace KvStore.Backup.Files;

/// <summary>The generated JSON serializers of the backup format.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(BackupManifest))]
[JsonSerializable(typeof(BackupLease))]
[JsonSerializable(typeof(KeyspaceSet))]
[JsonSerializable(typeof(StoredIndexDefinition))]
[JsonSerializable(typeof(LogHeartbeat))]
[JsonSerializable(typeof(RestoredLines))]
[JsonSerializable(typeof(SegmentManifest))]
[JsonSerializable(typeof(StandbyPosition))]
[JsonSerializable(typeof(PromotionMarker))]
internal sealed partial class BackupJson : JsonSerializerContext;
