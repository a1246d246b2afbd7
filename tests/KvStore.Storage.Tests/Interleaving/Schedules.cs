using System.Runtime.ExceptionServices;

namespace KvStore.Storage.Tests.Interleaving;

/// <summary>
/// Runs a <see cref="Race"/> under many deterministic schedules. The lambda that arranges the race must be static,
/// because its copy in <see cref="WovenAssemblies"/> runs.
/// </summary>
/// <remarks>
/// The writer's stores are divided into windows of equal width. A reader starts before a window, pauses, and resumes
/// after the window. Apart from the words of a struct, all accesses take effect in program order, so these schedules
/// cannot show that an acquire or a release is missing.
/// </remarks>
internal static class Schedules
{
    /// <summary>
    /// From this width on, each window has a reader paused at every step. Narrower windows are more numerous, so they
    /// take turns at covering the steps.
    /// </summary>
    private const int FullWidth = 64;
    private const int WidthFactor = 4;
    /// <summary>All readers of a window are on one stack.</summary>
    private const int StackBytes = 256 << 20;

    /// <summary>
    /// Runs each read between every two stores of the writer, and then runs windows of growing width, up to the whole
    /// writer, between every two steps of each read.
    /// </summary>
    public static void Explore(Func<Race> arrange) => WovenAssemblies.Run(RunWithManyReaders, arrange);

    /// <summary>
    /// Like <see cref="Explore"/>, but with one reader at a time and with windows of every width. It suits short races
    /// in which a paused reader protects the others, as a pin does.
    /// </summary>
    public static void ExploreWithOneReader(Func<Race> arrange) => WovenAssemblies.Run(RunWithOneReader, arrange);

    private static void RunWithManyReaders(Func<Race> arrange) => OnLargeStack(() =>
    {
        var stores = ReadBetweenStores(arrange);
        for (var width = 2; width < stores * WidthFactor; width *= WidthFactor)
        {
            var stride = Math.Max(1, Math.Min(FullWidth, stores) / width);
            RunWindows(arrange(), width, (race, writer, window) =>
                PauseReaders(race.Reads, writer, window % stride, stride, () => writer.Advance(width)));
        }
    });

    private static void RunWithOneReader(Func<Race> arrange)
    {
        var stores = ReadBetweenStores(arrange);
        for (var width = 1; width <= stores; width++)
        {
            var hasPaused = true;
            for (var pauseAt = 0; hasPaused; pauseAt++)
            {
                hasPaused = false;
                RunWindows(arrange(), width, (race, writer, _) =>
                {
                    var reader = new PausedReader(writer, pauseAt, () => writer.Advance(width));
                    reader.Run(race.Reads.Single());
                    hasPaused |= reader.HasPaused;
                    if (!reader.HasPaused) writer.Advance(width);
                });
            }
        }
    }

    /// <returns>The number of the writer's stores.</returns>
    private static int ReadBetweenStores(Func<Race> arrange)
    {
        var race = arrange();
        using var writer = new PausedWriter(race.Write, WordOrder.Ascending);
        while (!writer.IsDone)
        {
            foreach (var read in race.Reads) Read(read, writer);
            writer.Advance(1);
        }

        foreach (var read in race.Reads) Read(read, writer);
        Assert.True(writer.Stores > 0, "The writer has reached no probe.");
        return writer.Stores;
    }

    private static void Read(Action read, PausedWriter writer) =>
        new PausedReader(writer, int.MaxValue, static () => { }) { GivesUp = true }.Run(read);

    private static void RunWindows(Race race, int width, Action<Race, PausedWriter, int> runWindow)
    {
        using var writer = new PausedWriter(race.Write, WordOrder.Descending);
        for (var window = 0; !writer.IsDone; window++) runWindow(race, writer, window);
    }

    private static void PauseReaders(Action[] reads, PausedWriter writer, int firstStep, int stride, Action write)
    {
        Start(0, firstStep);

        void Start(int read, int pauseAt)
        {
            if (read == reads.Length)
            {
                write();
                return;
            }

            var reader = new PausedReader(writer, pauseAt, () => Start(read, pauseAt + stride));
            reader.Run(reads[read]);
            if (!reader.HasPaused) Start(read + 1, firstStep);
        }
    }

    private static void OnLargeStack(Action action)
    {
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(() => failure = Record.Exception(action) is { } thrown
            ? ExceptionDispatchInfo.Capture(thrown) : null, StackBytes);
        thread.Start();
        thread.Join();
        failure?.Throw();
    }
}
