using System.Reflection;
using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Conventions.Tests;

/// <summary>
/// The generated <c>Equals</c> of a protobuf message treats an unset optional field like one that is set to zero.
/// Replicated decisions must compare such messages with <c>MessageEquality</c> instead.
/// </summary>
public sealed class MessageComparisonTests
{
    [Theory]
    [InlineData("KvStore.StateMachine")]
    [InlineData("KvStore.Node")]
    public void No_comparison_ignores_whether_an_optional_field_is_set(string assembly)
    {
        var found = Assembly.Load(assembly).GetTypes().SelectMany(InexactComparisons.In)
            .Select(method => $"{method.DeclaringType}.{method.Name}").ToList();

        Assert.True(found.Count == 0,
            $"Compare with MessageEquality.Exact, or with an Equals that names the type:\n{string.Join('\n', found)}");
    }

    [Fact]
    public void A_comparison_is_found_however_it_is_written() => Assert.Equal(
        ["AsObjects", "Directly", "InDictionary", "InList", "InQuery", "InRecord", "InRepeatedField", "InTuple"],
        InexactComparisons.In(typeof(Examples)).Select(method => method.Name).Order(StringComparer.Ordinal));

    private sealed record Checked(EntryCheck Check);

    private static class Examples
    {
        public static bool AsObjects(EntryCheck one, EntryCheck other) => Equals(one, other);

        public static bool Directly(DryRun one, DryRun other) => one.Equals(other);

        public static Dictionary<EntryCheck, int> InDictionary() => [];

        public static bool InList(List<EntryCheck> all, EntryCheck one) => all.Contains(one);

        public static IEnumerable<EntryCheck> InQuery(EntryCheck[] all) => all.Distinct();

        public static bool InRecord(Checked one, Checked other) => one == other;

        public static bool InRepeatedField(IndexChanges one, IndexChanges other) => one.Entries.Equals(other.Entries);

        public static bool InTuple((int, EntryCheck) one, (int, EntryCheck) other) => one.Equals(other);

        public static Dictionary<int, EntryCheck> OnlyAsValue() => [];

        public static bool WithComparer(List<EntryCheck> all, EntryCheck one, IEqualityComparer<IMessage> comparer) =>
            all.Contains(one, comparer);

        public static bool WithoutOptionalFields(Route one, Route other) => one.Equals(other);
    }
}
