using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Shared.Text;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Diagnostics;

/// <summary>
/// Keeps a node's recent events and log lines, without key names and secrets. Reads are served from memory. A
/// background task writes the records to disk so that they survive a restart, and no caller waits for it. Thread-safe.
/// </summary>
internal sealed class EventJournal(TimeProvider wallClock, ITimeSource time) : IDisposable
{
    private const int MessageLengthMax = 8000;
    private const int UnwrittenMax = 2000;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);
    /// <summary>
    /// The smallest change in the offset between the wall clock and the monotonic clock that counts as a clock step. A
    /// smaller change may be just a delay between the two readings.
    /// </summary>
    private static readonly TimeSpan ClockStepMin = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly Queue<JournalRecord> _unwritten = [];
    private RecentRecords _recent = new();
    /// <summary>Null before <see cref="Open"/> and after <see cref="Dispose"/>.</summary>
    private (JournalFile File, ILogger Logger)? _storage;
    private Task? _writer;
    private MonotonicTime? _retryAt;

    private DateTimeOffset ClockOrigin => wallClock.GetUtcNow() - (time.Now - default(MonotonicTime));

    /// <summary>Loads the records of earlier processes. The node must hold the lock of its data directory.</summary>
    public void Open(JournalFile file, ILogger logger)
    {
        var recent = new RecentRecords();
        try
        {
            file.Read().ForEach(recent.Add);
        }
        catch (IOException e)
        {
            ServerLogMessages.JournalFailed(logger, file.Path, e.Message);
        }
        lock (_lock)
        {
            _recent.ToList().ForEach(recent.Add);
            (_recent, _storage) = (recent, (file, logger));
            StartWriter();
        }
    }

    /// <param name="record">The record, whose message may contain key names in the usual quotes.</param>
    /// <param name="age">How long ago the event began.</param>
    public void Add(JournalRecord record, TimeSpan age = default)
    {
        var message = Redaction.OfMessage(record.Message);
        if (message.Length > MessageLengthMax) message = string.Concat(message.EnumerateRunes().Take(MessageLengthMax));
        record = record with { Message = message, Time = wallClock.GetUtcNow() - age, ClockOrigin = ClockOrigin };
        lock (_lock)
        {
            _recent.Add(record);
            _unwritten.Enqueue(record);
            if (_unwritten.Count > UnwrittenMax) _unwritten.Dequeue();
            StartWriter();
        }
    }

    /// <summary>
    /// Returns the recorded events. If the wall clock has been stepped, the times of this process's events are shifted
    /// by the same amount.
    /// </summary>
    public IEnumerable<JournalRecord> ReadEvents()
    {
        var origin = ClockOrigin;
        return Read().Where(record => record.IsEvent).Select(record =>
            origin - record.ClockOrigin is { } step && step.Duration() >= ClockStepMin
                ? record with { Time = record.Time + step } : record);
    }

    /// <summary>Log lines keep their original timestamps, even if the wall clock has been stepped.</summary>
    public IEnumerable<JournalRecord> ReadLog() => Read().Where(record => !record.IsEvent).OrderBy(line => line.Time);

    /// <summary>Writes the pending records to disk. Records that are added later stay in memory.</summary>
    public void Dispose()
    {
        Task? writer;
        (JournalFile File, ILogger Logger)? storage;
        lock (_lock) (writer, storage, _storage) = (_writer, _storage, null);
        writer?.Wait();
        if (storage is var (file, logger)) WriteAll(file, logger);
    }

    private List<JournalRecord> Read()
    {
        lock (_lock) return _recent.ToList();
    }

    /// <summary>The caller holds the lock.</summary>
    private void StartWriter()
    {
        if (_writer is null && _storage is var (file, logger) && !(time.Now < _retryAt))
            _writer = Task.Run(() => WriteAll(file, logger));
    }

    private void WriteAll(JournalFile file, ILogger logger)
    {
        while (true)
        {
            List<JournalRecord> added;
            List<JournalRecord>? retained;
            lock (_lock)
            {
                if (_unwritten.Count == 0)
                {
                    _writer = null;
                    return;
                }
                added = [.. _unwritten];
                _unwritten.Clear();
                retained = file.Lines > 2 * _recent.Count + RecentRecords.PerKindMax ? _recent.ToList() : null;
            }
            try
            {
                if (retained is null) file.Append(added);
                else file.Replace(retained);
            }
            catch (IOException e)
            {
                Postpone(added);
                ServerLogMessages.JournalFailed(logger, file.Path, e.Message);
                return;
            }
        }
    }

    /// <summary>
    /// Postpones a failed write. The first record that is added after the retry interval triggers the next attempt.
    /// </summary>
    private void Postpone(List<JournalRecord> failed)
    {
        lock (_lock)
        {
            failed.AddRange(_unwritten);
            _unwritten.Clear();
            foreach (var record in failed.TakeLast(UnwrittenMax)) _unwritten.Enqueue(record);
            (_writer, _retryAt) = (null, time.Now + RetryInterval);
        }
    }
}
