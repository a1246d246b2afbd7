using KvStore.Client;

namespace KvStore.Cli.Output;

/// <summary>The results of the <c>kvctl range</c> commands.</summary>
internal static class RangeTables
{
    private static readonly string[] PlaceColumns = ["range", "keyspace", "start", "end", "group"];

    public static CommandOutput Places(IEnumerable<KvRangePlace> ranges, KeyEncoding keys) =>
        CommandOutput.List(PlaceColumns, ranges.Select(range => Cells(range, keys)));

    public static CommandOutput Statuses(IEnumerable<KvRangeStatus> ranges, KeyEncoding keys, OutputFormat format) =>
        CommandOutput.List([.. PlaceColumns, "leader", "keys", "bytes", "ops_per_second", "hand_off", "advice"],
            ranges.Select(status => (object?[])
            [
                .. Cells(status.Range, keys), status.Leader == 0 ? null : status.Leader, status.Keys, status.Bytes,
                status.OperationsPerSecond is { } rate ? Math.Round(rate, 1) : null,
                status.HandOff is not { } running ? null
                    : format == OutputFormat.Json ? Fields(running) : Sentence(running),
                format == OutputFormat.Json ? Fields(status.Advice, keys)
                    : status.Advice.Count == 0 ? null : string.Join("; ", status.Advice.Select(Sentence)),
            ]));

    private static object?[] Cells(KvRangePlace range, KeyEncoding keys) =>
        [range.Id, range.Keyspace, keys.Write(range.Keys.Start), keys.Write(range.Keys.End), range.Group];

    private static CommandOutput Fields(KvHandOff handOff) => CommandOutput.One(
        ("id", handOff.Id), ("kind", Name(handOff.Kind)), ("target_group", handOff.TargetGroup),
        ("stage", Name(handOff.Stage)), ("bytes_copied", handOff.BytesCopied), ("bytes_total", handOff.BytesTotal),
        ("reason", handOff.Reason));

    private static string Sentence(KvHandOff handOff) =>
        (handOff.Kind == KvHandOffKind.Merge ? "merge" : $"{Name(handOff.Kind)} to group {handOff.TargetGroup}")
        + $": {Name(handOff.Stage)}"
        + (handOff is { Stage: KvHandOffStage.Copying, BytesTotal: > 0 }
            ? $", {100 * handOff.BytesCopied / handOff.BytesTotal} %" : "");

    private static CommandOutput Fields(IEnumerable<KvRangeAdvice> advice, KeyEncoding keys) =>
        CommandOutput.List(["kind", "prefix", "bytes", "command"], advice.Select(each => new object?[]
        {
            EnumText.SnakeCase(each.Kind), keys.Write(each.Prefix), each.Bytes,
            each.Command,
        }));

    private static string Remedy(KvRangeAdvice advice) =>
        string.IsNullOrEmpty(advice.Command) ? "list the ranges as a user who may read it" : $"run {advice.Command}";

    private static string Sentence(KvRangeAdvice advice) => advice.Kind switch
    {
        KvRangeAdviceKind.LargePrefix => $"one prefix holds {advice.Bytes >> 20} MiB: {Remedy(advice)}",
        KvRangeAdviceKind.BusyPrefix => $"one prefix gets most requests: {Remedy(advice)}",
        KvRangeAdviceKind.HotKey => "one key gets most requests, so no cut can help",
        KvRangeAdviceKind.SequentialKeys => "the requests go to ascending or descending keys, so no cut can help",
        _ => "upgrade kvctl to see this advice",
    };

    private static string Name(Enum value) => EnumText.Lowercase(value);
}
