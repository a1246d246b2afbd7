using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <summary>The arguments of all console calls. Each call reads the ones that it needs.</summary>
/// <param name="Key">A key or a prefix.</param>
/// <param name="From">Where a page of keys starts: a key, or the cursor of an index query.</param>
/// <param name="Conditions">The filter of an index query.</param>
/// <param name="Descending">Whether an index query returns the last record first.</param>
/// <param name="Value">The value to write, or null to delete the key.</param>
/// <param name="Revision">The revision that the key must have, or 0 if it must not exist.</param>
/// <param name="TtlMs">The TTL of the value, 0 for none, or null to keep the key's TTL or lease.</param>
/// <param name="Node">Limits a report to one node.</param>
/// <param name="Order">The order of the rows of a top report.</param>
/// <param name="Kind">Limits a list of events to one kind.</param>
/// <param name="Minutes">The period of a list of slow calls.</param>
/// <param name="Prefix">The key prefix of the application that owns a queue or a scheduler.</param>
/// <param name="Id">The dead letter to change, or the scheduled job at which a page starts.</param>
/// <param name="All">Whether to change all dead letters of the queue instead.</param>
/// <param name="Token">An identity provider's token, to sign in without a name and a password.</param>
/// <param name="Count">The number of keys whose deletion the user has confirmed.</param>
internal sealed record ConsoleQuery(string Keyspace = "default", ReadOnlyMemory<byte> Key = default,
    ReadOnlyMemory<byte> From = default, byte[]? Value = null, ulong Revision = 0, string Name = "",
    string Password = "", ulong? TtlMs = null, ulong? Node = null, TopOrder Order = TopOrder.Operations,
    ClusterEventKind? Kind = null, ushort Minutes = 15, string Prefix = "", string Id = "", bool All = false,
    string? Token = null, QueryCondition?[]? Conditions = null, bool Descending = false, long Count = 0);

/// <summary>The JSON of the console's API, which Assets/types.d.ts mirrors. Bytes are base64.</summary>
[JsonSourceGenerationOptions(JsonSerializerDefaults.Web, RespectNullableAnnotations = true,
    UseStringEnumConverter = true, GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(ConsoleQuery))]
[JsonSerializable(typeof(SessionView))]
[JsonSerializable(typeof(OverviewView))]
[JsonSerializable(typeof(ChartView[]))]
[JsonSerializable(typeof(RangeView[]))]
[JsonSerializable(typeof(KeyPage))]
[JsonSerializable(typeof(KeySizesView))]
[JsonSerializable(typeof(KeyHistory))]
[JsonSerializable(typeof(PrefixDeletion))]
[JsonSerializable(typeof(RecordPage))]
[JsonSerializable(typeof(ChangeView[]))]
[JsonSerializable(typeof(IndexView[]))]
[JsonSerializable(typeof(LocksView))]
[JsonSerializable(typeof(QueuesView))]
[JsonSerializable(typeof(QueueView))]
[JsonSerializable(typeof(SchedulersView))]
[JsonSerializable(typeof(SchedulerView))]
[JsonSerializable(typeof(Dictionary<string, double>))]
[JsonSerializable(typeof(UsersView))]
[JsonSerializable(typeof(TopView))]
[JsonSerializable(typeof(SlowView))]
[JsonSerializable(typeof(EventsView))]
[JsonSerializable(typeof(InspectionView))]
[JsonSerializable(typeof(long))]
[JsonSerializable(typeof(bool))]
internal sealed partial class ConsoleJson : JsonSerializerContext;
