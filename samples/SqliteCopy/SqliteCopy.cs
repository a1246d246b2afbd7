using KvStore.Backup;
using KvStore.Client;
using Microsoft.Data.Sqlite;

namespace Samples;

/// <summary>
/// Keeps the table <c>entries</c> of a SQLite database equal to a prefix. The position of the change feed is stored in
/// the same transaction as the changes, so the process can be killed at any time.
/// </summary>
public sealed class SqliteCopy : IDisposable
{
    private readonly SqliteConnection _database;

    public SqliteCopy(string path)
    {
        var settings = new SqliteConnectionStringBuilder { DataSource = path, Pooling = false };
        _database = new SqliteConnection(settings.ToString());
        _database.Open();

        // In WAL mode, readers see the last checkpoint while the next changes are being applied.
        Execute("""
            PRAGMA journal_mode = WAL;
            CREATE TABLE IF NOT EXISTS entries (key BLOB PRIMARY KEY, value BLOB NOT NULL);
            CREATE TABLE IF NOT EXISTS feed (id INTEGER PRIMARY KEY, position TEXT, events INTEGER NOT NULL);
            INSERT OR IGNORE INTO feed VALUES (1, NULL, 0);
            """);
    }

    /// <summary>The last committed checkpoint, or null before the first.</summary>
    public KvChangeFeedPosition? Position =>
        Execute("SELECT position FROM feed") is string text ? KvChangeFeedPosition.Parse(text) : null;

    /// <summary>Applies the feed from the saved position on, or from the stored state if it has none.</summary>
    /// <param name="store">The location of the continuous backup.</param>
    /// <param name="options">The keys, and whether to follow them.</param>
    /// <param name="log">Receives a line for each batch.</param>
    public async Task SyncAsync(KvBackupStore store, KvChangeFeedOptions options, TextWriter log)
    {
        for (var isLost = false; ; isLost = true)
        {
            var saved = Position;
            try
            {
                var feed = store.ReadChangeFeedAsync(options with { ResumeFrom = isLost ? null : saved });
                await ApplyAsync(feed, saved, log);
                return;
            }
            catch (KvBackupException e) when (e.Error == KvBackupError.PositionLost)
            {
                await log.WriteLineAsync(e.Message);
            }
        }
    }

    /// <summary>Runs SQL, and returns the first value of its result.</summary>
    public object? Execute(string sql, params (string Name, object Value)[] parameters)
    {
        using var command = _database.CreateCommand();
        command.CommandText = sql;
        foreach (var (name, value) in parameters) command.Parameters.AddWithValue(name, value);
        return command.ExecuteScalar();
    }

    public void Dispose() => _database.Dispose();

    private async Task ApplyAsync(IAsyncEnumerable<KvChangeFeedBatch> feed, KvChangeFeedPosition? saved, TextWriter log)
    {
        Execute("BEGIN");
        try
        {
            await foreach (var batch in feed)
            {
                if (batch.Reset) Execute("DELETE FROM entries");
                foreach (var change in batch.Events) Apply(change);
                // Unlike an upsert, this counter would show an event that is applied twice.
                Execute("UPDATE feed SET events = events + $count", ("$count", batch.Events.Count));
                await log.WriteLineAsync($"applied {batch.Events.Count} events");

                if (batch.Checkpoint is not { } checkpoint) continue;
                Commit(saved, checkpoint);
                saved = checkpoint;
            }
        }
        finally
        {
            // Events after the last checkpoint may be parts of transactions. The next run receives them again.
            Execute("ROLLBACK");
        }
    }

    /// <summary>Commits only if no other process has moved the position, which would repeat its events.</summary>
    private void Commit(KvChangeFeedPosition? saved, KvChangeFeedPosition next)
    {
        var moved = Execute("UPDATE feed SET position = $next WHERE coalesce(position, '') = $saved RETURNING id",
            ("$next", next.ToString()), ("$saved", saved?.ToString() ?? ""));
        if (moved is null) throw new InvalidOperationException("Another process is updating this copy.");

        Execute("COMMIT; BEGIN");
    }

    private void Apply(KvChangeFeedEvent change)
    {
        var key = ("$key", change.Key.ToArray());
        if (change.Kind == KvWatchEventKind.Delete) Execute("DELETE FROM entries WHERE key = $key", key);
        else Execute("INSERT OR REPLACE INTO entries VALUES ($key, $value)", key, ("$value", change.Value.ToArray()));
    }
}
