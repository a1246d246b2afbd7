using Npgsql;

namespace KvStore.Bench.Suite.Indexes;

/// <summary>The records in a <c>jsonb</c> column with two expression indexes.</summary>
internal sealed class PostgresUserTable(PostgresCluster cluster) : IUserTable, IDisposable
{
    private static readonly string Page =
        $"select id, doc::text from users where doc->>'city' = $1 order by id limit {UserRecord.PageSize}";

    private readonly NpgsqlDataSource _pool = cluster.Connect();

    public IServers Servers => cluster;

    public async Task CreateAsync()
    {
        await RunAsync("create table users (id text primary key, doc jsonb not null)");
        await RunAsync("create unique index on users (lower(doc->>'email'))");
        await RunAsync("create index on users ((doc->>'city'), id)");
    }

    /// <summary>Gives the planner statistics, without which it may not use the indexes.</summary>
    public Task AnalyzeAsync() => RunAsync("vacuum analyze users");

    public async ValueTask InsertAsync(UserRecord user) =>
        await RunAsync("insert into users values ($1, $2::jsonb)", user.Id, user.Json);

    public async ValueTask LookUpAsync(UserRecord user) => UserRecord.RequireCount(1,
        await RunAsync("select id, doc::text from users where lower(doc->>'email') = lower($1)", user.Email));

    public async ValueTask ReadPageAsync(UserRecord user) =>
        UserRecord.RequireCount(UserRecord.PageSize, await RunAsync(Page, user.City));

    public void Dispose() => _pool.Dispose();

    /// <returns>The number of rows that the statement returned.</returns>
    private async Task<int> RunAsync(string statement, params string[] parameters)
    {
        try
        {
            await using var command = _pool.CreateCommand(statement);
            foreach (var value in parameters)
                command.Parameters.Add(new NpgsqlParameter<string> { TypedValue = value });
            await using var reader = await command.ExecuteReaderAsync();
            var rows = 0;
            while (await reader.ReadAsync()) rows++;
            return rows;
        }
        catch (NpgsqlException e)
        {
            throw new BenchException($"PostgreSQL failed to run '{statement}': {e.Message}");
        }
    }
}
