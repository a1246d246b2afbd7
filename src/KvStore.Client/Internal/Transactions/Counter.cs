using KvStore.Shared.Updates;

namespace KvStore.Client.Internal.Transactions;

/// <summary>The arithmetic of increments. It accepts the same numbers as the nodes.</summary>
internal static class Counter
{
    /// <exception cref="KvPreconditionFailedException">The value is not an integer, or the sum overflows.</exception>
    public static long Add(KvEntry? entry, long delta)
    {
        if (entry is not { } stored) return delta;
        if (!DecimalInteger.TryParse(stored.Value.Span, out var number))
            throw new KvPreconditionFailedException(
                $"increment {FailureTranslation.Show(stored.Key.Span)}: {ValueFlaws.NotAnInteger}"
                + ValueFlaws.Explain(ValueFlaws.OfInteger(stored.Value.Span)));
        return Add(stored.Key, number, delta);
    }

    /// <exception cref="KvPreconditionFailedException">The sum overflows.</exception>
    public static long Add(KvBytes key, long number, long delta) =>
        DecimalInteger.TryAdd(number, delta, out var sum) ? sum : throw new KvPreconditionFailedException(
            $"increment {FailureTranslation.Show(key.Span)}: the sum would overflow a 64-bit integer");

    public static KvBytes ToValue(long number) => DecimalInteger.Format(number);
}
