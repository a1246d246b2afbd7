namespace KvStore.Storage.Tests.Interleaving;

/// <summary>A reader or a writer, which the instrumented code calls through <see cref="Probes"/>.</summary>
internal abstract class Participant
{
    /// <summary>The participant whose code runs on this thread, or null while a race is being arranged.</summary>
    [field: ThreadStatic]
    public static Participant? Current { get; set; }

    public abstract void BeforeLoad();

    public abstract void BeforeStore();

    public abstract void BeforeLock(Lock wanted);

    public abstract void Spin();
}
