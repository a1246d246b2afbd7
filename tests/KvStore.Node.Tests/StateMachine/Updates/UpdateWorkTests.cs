using System.Text;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Updates;

/// <summary>
/// Tests that the time and memory of an atomic update are proportional to the bytes that it counts against
/// <c>UpdateLimits.ProcessedBytesMax</c>, whatever the shape of the JSON document.
/// </summary>
public sealed class UpdateWorkTests
{
    private const int Size = 1_000_000;

    [Theory]
    [InlineData("tiny values")]
    [InlineData("tiny objects")]
    [InlineData("many members")]
    [InlineData("deep nesting")]
    [InlineData("a long string")]
    public void No_shape_needs_many_passes_or_much_memory(string shape)
    {
        var value = shape switch
        {
            "tiny values" => $"[{Repeat(_ => "0")}]",
            "tiny objects" => $"[{Repeat(_ => """{"":0,"a":0}""")}]",
            "many members" => $"{{{Repeat(i => $"\"{i:x}\":0")}}}",
            "deep nesting" =>
                $"{string.Concat(Enumerable.Repeat("""{"":""", 60))}[{Repeat(_ => "0")}]{new string('}', 60)}",
            _ => $"\"{new string('x', Size)}\"",
        };
        var document = $$"""{"a":{{value}},"z":[0,1]}""";
        var moves = string.Join(',', Enumerable.Repeat("""{"op":"move","from":"/z/0","path":"/z/-"}""", 14));

        // Each JSON Patch move resolves two paths, "from" and "path", so it needs two passes.
        Check(Update.Patch($"[{moves}]"), passesMax: 1 + 14 * 2, copiesMax: 6);
        Check(Update.Merge("""{"b":1}"""), passesMax: 2, copiesMax: 7);
        Check(Update.Merge(document), passesMax: 6, copiesMax: 17);
        Check(Update.Patch($$"""[{"op":"test","path":"","value":{{document}}}]"""), passesMax: 6, copiesMax: 15);

        void Check(AtomicUpdate update, int passesMax, int copiesMax)
        {
            var (evaluator, stored) = (new UpdateEvaluator(), Encoding.UTF8.GetBytes(document));
            var before = GC.GetAllocatedBytesForCurrentThread();
            evaluator.Apply(update, exists: true, stored);
            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, copiesMax * Size);
            Assert.InRange(evaluator.Work.ScannedBytes, Size, passesMax * (Size + 10_000));
        }
    }

    [Theory]
    [InlineData(5u, CommandStatus.Ok)]
    [InlineData(6u, CommandStatus.ResourceExhausted)]
    public void The_updates_of_an_entry_share_the_limit_of_one_transaction(uint version, CommandStatus second)
    {
        using var group = WithRange(out var session);
        group.Version = version;
        group.Apply(Put("a", "1".PadRight(1 << 20)));
        var tests = string.Join(',', Enumerable.Repeat("""{"op":"test","path":"","value":1}""", 14));
        var (small, large) = (Txn.Of(Update.Add(1).On("b")), Txn.Of(Update.Patch($"[{tests}]").On("a")));
        Command[] commands = [.. new[] { small, large, large }.Select(Txn.Command)];
        commands[2].Sequence = 1;

        Assert.Equal([CommandStatus.Ok, CommandStatus.Ok, second],
            group.Apply(Batch(session, 0, commands)).Select(result => result.Status));
        Assert.Equal(CommandStatus.Ok, group.Apply(session, 1, commands[2]).Status);
    }

    private static string Repeat(Func<int, string> item)
    {
        var items = new StringBuilder(item(0));
        for (var i = 1; items.Length < Size; i++) items.Append(',').Append(item(i));
        return items.ToString();
    }
}
