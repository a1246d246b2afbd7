using System.Buffers.Binary;
using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Bench.Suite.Scale;

/// <summary>
/// Writes random keys at a fixed rate while one watch checks every event. Each key has a single writer, which stores
/// 1, 2, 3 and so on in it, so a lost or repeated event breaks the sequence.
/// </summary>
internal sealed class CheckedLoad : IAsyncDisposable
{
    private const int Callers = 16;
    private static readonly TimeSpan LastEventWait = TimeSpan.FromSeconds(30), Poll = TimeSpan.FromMilliseconds(50);

    private readonly KvKeyspace _keyspace;
    private readonly NumberedKeys _keys;
    private readonly CancellationTokenSource _stopWatching = new();
    private readonly TaskCompletionSource _isWatching = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly int[] _written, _seen;
    private readonly Task _watch;
    private Task _writers = Task.CompletedTask;
    private volatile bool _stopsWriting;
    private long _puts, _events, _failedCalls, _wrongEvents, _slowestTicks;
    private string? _fault;

    private CheckedLoad(KvKeyspace keyspace, NumberedKeys keys)
    {
        (_keyspace, _keys, _written, _seen) = (keyspace, keys, new int[keys.Count], new int[keys.Count]);
        _watch = WatchAsync();
    }

    /// <summary>
    /// Describes the first error: a failed call, a lost event or a repeated event. Null if there was none.
    /// </summary>
    public string? Fault => Volatile.Read(ref _fault);

    public string Summary =>
        $"{_puts:N0} puts, {_failedCalls} failed calls, {_wrongEvents} lost or repeated events";

    public static async Task<CheckedLoad> StartAsync(KvKeyspace keyspace, NumberedKeys keys, int putsPerSecond)
    {
        var load = new CheckedLoad(keyspace, keys);
        await Task.WhenAny(load._isWatching.Task, load._watch);
        var interval = TimeSpan.FromSeconds((double)Callers / putsPerSecond);
        load._writers = Task.WhenAll(
            Enumerable.Range(0, Math.Min(Callers, keys.Count)).Select(caller => load.WriteAsync(caller, interval)));
        return load;
    }

    /// <summary>Returns the latency of the slowest put since this method was last called.</summary>
    public TimeSpan TakeSlowest() => TimeSpan.FromTicks(Interlocked.Exchange(ref _slowestTicks, 0));

    /// <summary>Stops writing, and waits for the event of every acknowledged put.</summary>
    public async Task FinishAsync()
    {
        _stopsWriting = true;
        await _writers;
        var waiting = Stopwatch.StartNew();
        while (Volatile.Read(ref _events) < _puts && !_watch.IsCompleted && waiting.Elapsed < LastEventWait)
            await Task.Delay(Poll);
        await DisposeAsync();
        for (var number = 0; number < _keys.Count; number++)
            if (_seen[number] < _written[number])
                Record(ref _wrongEvents, $"the watch never delivered write {_written[number]} of {_keys[number]}");
    }

    public async ValueTask DisposeAsync()
    {
        _stopsWriting = true;
        if (!_watch.IsCompleted) await _stopWatching.CancelAsync();
        await Task.WhenAll(_writers, _watch);
        _stopWatching.Dispose();
    }

    private async Task WriteAsync(int caller, TimeSpan interval)
    {
        var random = new Random(caller);
        var ownKeys = (_keys.Count - caller + Callers - 1) / Callers;
        await Task.Delay(interval * caller / Callers);
        var running = Stopwatch.StartNew();
        for (var due = interval; !_stopsWriting; due += interval)
        {
            if (!await TryPutAsync(caller + Callers * random.Next(ownKeys))) return;
            if (due - running.Elapsed is { Ticks: > 0 } early) await Task.Delay(early);
        }
    }

    /// <summary>
    /// Writes the key's next value. Returns false if the put fails. The writer must then stop, because the key's value
    /// is unknown.
    /// </summary>
    private async Task<bool> TryPutAsync(int number)
    {
        var value = new byte[NumberedKeys.ValueBytes];
        BinaryPrimitives.WriteInt32LittleEndian(value, _written[number] + 1);
        var began = Stopwatch.GetTimestamp();
        try
        {
            await _keyspace.PutAsync(_keys[number], value);
        }
        catch (KvException e)
        {
            Record(ref _failedCalls, $"a put failed: {e.Message}");
            return false;
        }
        var ticks = Stopwatch.GetElapsedTime(began).Ticks;
        for (var slowest = Volatile.Read(ref _slowestTicks); ticks > slowest;)
            slowest = Interlocked.CompareExchange(ref _slowestTicks, ticks, slowest);
        _written[number]++;
        Interlocked.Increment(ref _puts);
        return true;
    }

    private async Task WatchAsync()
    {
        try
        {
            await foreach (var batch in _keyspace.WatchAsync(KvRange.Prefix(_keys.Prefix),
                new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }, _stopWatching.Token))
            {
                _isWatching.TrySetResult();
                foreach (var change in batch.Events) Check(change.Entry);
            }
        }
        catch (OperationCanceledException) when (_stopWatching.IsCancellationRequested)
        {
            return;
        }
        catch (KvException e)
        {
            Record(ref _failedCalls, $"the watch failed: {e.Message}");
        }
    }

    private void Check(KvEntry entry)
    {
        var (number, write) = (_keys.NumberOf(entry.Key), BinaryPrimitives.ReadInt32LittleEndian(entry.Value.Span));
        if (write != _seen[number] + 1)
            Record(ref _wrongEvents, $"the watch delivered write {write} of {entry.Key} after write {_seen[number]}");
        _seen[number] = write;
        Interlocked.Increment(ref _events);
    }

    private void Record(ref long counter, string fault)
    {
        Interlocked.Increment(ref counter);
        Interlocked.CompareExchange(ref _fault, fault, null);
    }
}
