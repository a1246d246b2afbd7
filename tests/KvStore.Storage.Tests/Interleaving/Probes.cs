using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>The methods whose calls <see cref="ProbeWeaver"/> inserts into a copy of the storage engine.</summary>
public static class Probes
{
    public static void BeforeLoad() => Participant.Current?.BeforeLoad();

    public static void BeforeStore() => Participant.Current?.BeforeStore();

    /// <summary>Replaces <see cref="Lock.EnterScope"/>.</summary>
    public static Lock.Scope EnterScope(Lock wanted)
    {
        Participant.Current?.BeforeLock(wanted);
        return wanted.EnterScope();
    }

    /// <summary>Replaces <see cref="SpinWait.SpinOnce()"/>.</summary>
    public static void SpinOnce(ref SpinWait _) => Participant.Current?.Spin();

    /// <summary>Replaces the assignment of a struct, which a processor performs as several stores.</summary>
    public static void StoreStruct<T>(ref T target, T value)
    {
        var hasWholeWords = !RuntimeHelpers.IsReferenceOrContainsReferences<T>()
            && Unsafe.SizeOf<T>() % sizeof(ulong) == 0;
        if (!hasWholeWords || Participant.Current is not PausedWriter writer)
        {
            BeforeStore();
            target = value;
            return;
        }

        writer.StoreWords(WordsOf(ref target), WordsOf(ref value));
    }

    private static Span<ulong> WordsOf<T>(ref T value) =>
        MemoryMarshal.CreateSpan(ref Unsafe.As<T, ulong>(ref value), Unsafe.SizeOf<T>() / sizeof(ulong));
}
