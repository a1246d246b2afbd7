using Google.Protobuf;
using KvStore.StateMachine;

namespace KvStore.Node.Tests.Users;

public sealed class KeyIntervalSetTests
{
    /// <summary>
    /// The test's keys are small numbers. This number stands for the end of the keyspace, and 0 stands for its start.
    /// </summary>
    private const int End = 9;

    [Fact]
    public void It_holds_an_interval_when_each_of_its_keys_lies_in_one_that_was_given()
    {
        var random = new Random(1);
        for (var round = 0; round < 5000; round++)
        {
            var given = Enumerable.Range(0, random.Next(5)).Select(_ => Interval()).ToList();
            var builder = new KeyIntervalSet.Builder();
            foreach (var each in given) builder.Add(Key(each.From).Memory, Key(each.To).Memory);
            var set = builder.Build();
            var (from, to) = Interval();
            Assert.Equal(Has(from), set.Contains(Key(from).Span));
            Assert.Equal(Enumerable.Range(from, to - from).All(Has), set.Covers(Key(from).Span, Key(to).Span));

            bool Has(int key) => given.Exists(each => each.From <= key && key < each.To);
        }

        (int From, int To) Interval()
        {
            var from = random.Next(End);
            return (from, random.Next(from, End) + 1);
        }
    }

    private static ByteString Key(int key) => key is 0 or End ? ByteString.Empty : ByteString.CopyFrom((byte)key);
}
