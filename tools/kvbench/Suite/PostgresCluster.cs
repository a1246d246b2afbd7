using System.Diagnostics;
using System.Globalization;
using Npgsql;

namespace KvStore.Bench.Suite;

/// <summary>
/// A PostgreSQL primary with streaming standbys on loopback. A commit waits until one standby has synced it, so two
/// standbys give the durability of a three-node quorum.
/// </summary>
internal sealed class PostgresCluster : IServers, IDisposable
{
    private const string User = "bench";

    /// <summary>PostgreSQL refuses to run as root, so root runs it as the user "nobody".</summary>
    private const int UnprivilegedId = 65534;

    private readonly SuiteOptions _options;
    private readonly string _directory;
    private readonly List<string> _running = [];

    /// <summary>The connection pool, which has one connection per caller and prepares repeated statements.</summary>
    private readonly NpgsqlDataSource _pool;

    private PostgresCluster(Workspace workspace)
    {
        (_options, _directory) = (workspace.Options, Directory.CreateDirectory(workspace.PathOf("postgres")).FullName);
        _pool = new NpgsqlSlimDataSourceBuilder(
            $"Host=127.0.0.1;Port={_options.PostgresPort};Username={User};Database=postgres;No Reset On Close=true;"
            + $"Max Auto Prepare=16;Maximum Pool Size={_options.Callers.Max()}").Build();
    }

    public static PostgresCluster Start(Workspace workspace, int standbys)
    {
        var cluster = new PostgresCluster(workspace);
        try
        {
            cluster.StartServers(standbys);
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Runs a statement on the primary, and returns the number of rows that it returned.</summary>
    public async Task<int> RunAsync(string statement, params string[] parameters)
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

    /// <summary>
    /// Returns the server processes and their children. Autovacuum and parallel workers are left out, because they may
    /// exit at any time.
    /// </summary>
    public IEnumerable<Process> Nodes() =>
        from data in _running
        let server = File.ReadLines($"{data}/postmaster.pid").First()
        from id in $"{server} {File.ReadAllText($"/proc/{server}/task/{server}/children")}".Trim().Split(' ')
        where IsPermanent(id)
        select Process.GetProcessById(int.Parse(id, CultureInfo.InvariantCulture));

    public void Dispose()
    {
        _pool.Dispose();
        foreach (var data in _running) Run("pg_ctl", "stop", "--pgdata", data, "--mode", "immediate");
        Directory.Delete(_directory, recursive: true);
    }

    private static string PathOf(SuiteOptions options, string program) =>
        Path.Combine(Path.GetDirectoryName(options.Postgres.File)!, program);

    private static bool IsPermanent(string process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/cmdline") is { Length: > 0 } title
                && !title.Contains("autovacuum worker", StringComparison.Ordinal)
                && !title.Contains("parallel worker", StringComparison.Ordinal);
        }
        catch (IOException)
        {
            return false;
        }
    }

    private void StartServers(int standbys)
    {
        if (Environment.IsPrivilegedProcess) new Command("chown", UnprivilegedId, _directory).Run();
        Run("initdb", "--pgdata", $"{_directory}/0", "--username", User, "--auth", "trust", "--locale", "C",
            "--encoding", "UTF8", "--no-sync");
        File.AppendAllText($"{_directory}/0/postgresql.conf", $"""
            listen_addresses = '127.0.0.1'
            unix_socket_directories = ''
            max_connections = {_options.Callers.Max() + 10}
            shared_buffers = 512MB
            max_wal_size = 4GB
            synchronous_standby_names = '{(standbys > 0 ? "ANY 1 (*)" : "")}'

            """);
        for (var number = 0; number <= standbys; number++)
        {
            var data = $"{_directory}/{number}";
            if (number > 0)
                Run("pg_basebackup", "--pgdata", data, "--host", "127.0.0.1", "--port", _options.PostgresPort,
                    "--username", User, "--write-recovery-conf", "--checkpoint", "fast", "--no-sync");
            Run("pg_ctl", "start", "--pgdata", data, "--log", $"{data}.log",
                "--options", $"-p {_options.PostgresPort + number}");
            _running.Add(data);
        }
    }

    private void Run(string program, params object[] arguments) => (Environment.IsPrivilegedProcess
        ? new Command("setpriv",
            ["--reuid", UnprivilegedId, "--regid", UnprivilegedId, "--clear-groups", PathOf(_options, program),
                .. arguments])
        : new Command(PathOf(_options, program), arguments)).Run();
}
