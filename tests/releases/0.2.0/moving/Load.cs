/// <summary>Repeats a step, which receives its number from 1 on, until it is stopped or fails.</summary>
internal sealed class Load
{
    private readonly Task _running;
    private long _steps;
    private volatile bool _isStopped;

    public Load(string name, Func<long, Task> step)
    {
        Name = name;
        _running = Task.Run(async () =>
        {
            for (; !_isStopped; await Task.Delay(2))
            {
                await step(Steps + 1);
                Interlocked.Increment(ref _steps);
            }
        });
    }

    public string Name { get; }

    public long Steps => Interlocked.Read(ref _steps);

    /// <summary>Waits until a whole step has run after this call, or the load has failed.</summary>
    public async Task AdvanceAsync()
    {
        for (var goal = Steps + 2; Steps < goal && !_running.IsCompleted;) await Task.Delay(5);
    }

    public Task StopAsync()
    {
        _isStopped = true;
        return _running;
    }
}
