using System.Collections.Concurrent;

namespace KvStore.Integrations.Tests.Support;

public interface ICounterGrain : IGrainWithStringKey
{
    Task<int> IncrementAsync();

    Task<SiloAddress> LocateAsync();

    Task StoreAsync(int bytes);

    Task RemindAsync();
}

[GenerateSerializer]
public sealed class CounterState
{
    [Id(0)]
    public int Count { get; set; }

    [Id(1)]
    public string Padding { get; set; } = "";
}

/// <summary>Lets a test wait for the next reminder that a grain receives.</summary>
public sealed class ReminderTicks
{
    private readonly ConcurrentDictionary<string, TaskCompletionSource> _waiting = new();

    public Task NextAsync(string grain) =>
        (_waiting[grain] = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task.WaitAsync(Wait.Limit);

    public void Report(string grain) => _waiting.GetValueOrDefault(grain)?.TrySetResult();
}

public sealed class CounterGrain([PersistentState("counter")] IPersistentState<CounterState> state,
    ILocalSiloDetails silo, ReminderTicks ticks) : Grain, ICounterGrain, IRemindable
{
    public async Task<int> IncrementAsync()
    {
        state.State.Count++;
        await state.WriteStateAsync();
        return state.State.Count;
    }

    public Task<SiloAddress> LocateAsync() => Task.FromResult(silo.SiloAddress);

    public Task StoreAsync(int bytes)
    {
        state.State.Padding = new string('x', bytes);
        return state.WriteStateAsync();
    }

    public Task RemindAsync() => this.RegisterOrUpdateReminder("tick", TimeSpan.Zero, TimeSpan.FromSeconds(1));

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        ticks.Report(this.GetPrimaryKeyString());
        return Task.CompletedTask;
    }
}
