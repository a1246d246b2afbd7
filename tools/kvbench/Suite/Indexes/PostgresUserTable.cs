namespace KvStore.Bench.Suite.Indexes;

/// <summary>The records in a <c>jsonb</c> column with two expression indexes.</summary>
internal sealed class PostgresUserTable(PostgresCluster cluster) : IUserTable
{
    private static readonly string Page =
        $"select id, doc::text from users where doc->>'city' = $1 order by id limit {UserRecord.PageSize}";

    public IServers Servers => cluster;

    public async Task CreateAsync()
    {
        await cluster.RunAsync("create table users (id text primary key, doc jsonb not null)");
        await cluster.RunAsync("create unique index on users (lower(doc->>'email'))");
        await cluster.RunAsync("create index on users ((doc->>'city'), id)");
    }

    /// <summary>Gives the planner statistics, without which it may not use the indexes.</summary>
    public Task AnalyzeAsync() => cluster.RunAsync("vacuum analyze users");

    public async ValueTask InsertAsync(UserRecord user) =>
        await cluster.RunAsync("insert into users values ($1, $2::jsonb)", user.Id, user.Json);

    public async ValueTask LookUpAsync(UserRecord user) => UserRecord.RequireCount(1,
        await cluster.RunAsync("select id, doc::text from users where lower(doc->>'email') = lower($1)", user.Email));

    public async ValueTask ReadPageAsync(UserRecord user) =>
        UserRecord.RequireCount(UserRecord.PageSize, await cluster.RunAsync(Page, user.City));
}
