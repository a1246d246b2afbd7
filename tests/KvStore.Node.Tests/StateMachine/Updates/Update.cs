using System.Text;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Updates;

/// <summary>Builds and evaluates atomic updates.</summary>
internal static class Update
{
    public static AtomicUpdate Add(long delta, long minimum = long.MinValue, long maximum = long.MaxValue) =>
        new() { Increment = new() { Delta = delta, Minimum = minimum, Maximum = maximum } };

    public static AtomicUpdate Numbered(string prefix, params string[] values) =>
        new() { NumberedPut = new() { Prefix = Bytes(prefix), Values = { values.Select(value => Bytes(value)) } } };

    public static AtomicUpdate Patch(string patch) => new() { JsonPatch = Bytes(patch) };

    public static AtomicUpdate Merge(string patch) => new() { JsonMergePatch = Bytes(patch) };

    public static TransactionOperation On(this AtomicUpdate update, string key) =>
        new() { Put = new() { Key = Bytes(key), Update = update } };

    /// <summary>
    /// Applies the update to a stored value, and returns the new value. If the update is refused, returns "!REASON
    /// DETAIL", such as "!OutOfBounds 9".
    /// </summary>
    public static string ApplyTo(this AtomicUpdate update, string? stored)
    {
        try
        {
            var updated = new UpdateEvaluator().Apply(update, stored is not null, Bytes(stored ?? "").Memory);
            return Encoding.UTF8.GetString(updated.Value.Span);
        }
        catch (UpdateRefusedException e)
        {
            return FormattableString.Invariant($"!{e.Failure} {e.Detail}");
        }
    }
}
