using System.Text;
using System.Text.Json;
using KvStore.Node;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// The decoding and formatting of stored refusals, whose callers handle no exception. An input is read as a stored
/// refusal and as an index entry, and is also stored as the value that violates a unique index.
/// </summary>
internal sealed class RefusalTarget : FuzzTarget
{
    public override IEnumerable<byte[]> Seeds => new Refusal[]
    {
        new(RefusalCode.NothingChanged,
            new Refusal(RefusalCode.InSuccess, 1, new Refusal(RefusalCode.LeaseNotFound, 9))),
        new(RefusalCode.FlawedValue, 2, new Refusal(RefusalCode.UpdateRefused, "key"u8, 42, -5)),
        new(RefusalCode.FlawedRecord, "index", "key"u8, 3, 17),
        new(RefusalCode.FieldHasWrongType, "index", "key"u8, "/a", "time[]"),
        new(RefusalCode.DuplicateKey, "\0"u8),
        new(RefusalCode.UniqueViolation),
        Violation([.. Encode(IndexFieldType.Integer, "-1"), .. Encode(IndexFieldType.Number, "0.5"),
            .. Encode(IndexFieldType.Boolean, "true"), .. Encode(IndexFieldType.Text, "\"é\"")]),
        new(RefusalCode.NothingChanged, new Refusal(RefusalCode.Text, "key 'a' is written twice in one branch")),
        Violation([.. Encode(IndexFieldType.Time, "\"2026-03-01\""),
            .. Encode(IndexFieldType.Uuid, $"\"{Guid.Empty}\"")]),
    }.Select(Store);

    public override bool Run(byte[] input)
    {
        var value = Encoding.UTF8.GetString(input);
        var stored = Store(Violation(Encode(IndexFieldType.Text, JsonSerializer.Serialize(value))));
        var message = RefusalEncoding.Decode(stored).Message;
        Assert.Equal([value], JsonSerializer.Deserialize<string[]>(message[message.IndexOf('[')..])!);
        Assert.Equal(JsonValueKind.Array, JsonElement.Parse(IndexValues.Describe(input)).ValueKind);

        var refusal = RefusalEncoding.Decode(input);
        Assert.Equal(Meaning(refusal), Meaning(RefusalEncoding.Decode(Store(refusal))));
        var result = new CommandResult(CommandStatus.FailedPrecondition, default) { Response = input };
        Assert.Equal(NodeErrorCode.FailedPrecondition,
            NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "").Code);
        return refusal.Code != RefusalCode.Text;
    }

    private static byte[] Encode(IndexFieldType type, string json) =>
        IndexValues.Encode(new IndexField { Type = type }, Bytes(json))!;

    private static Refusal Violation(byte[] entry) =>
        new(RefusalCode.UniqueViolation, "index", RefusalArgument.WholeKey(entry));

    private static byte[] Store(Refusal refusal) => RefusalEncoding.Encode(refusal, ClusterVersions.Newest);

    private static (string, RefusalCode, long?) Meaning(Refusal refusal) =>
        (refusal.Message, refusal.Cause, refusal.Update?.Detail);
}
