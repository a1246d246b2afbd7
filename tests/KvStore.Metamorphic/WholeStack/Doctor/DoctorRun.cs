using System.CommandLine;
using System.Text.Json;
using KvStore.Cli;
using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation;

namespace KvStore.Metamorphic.WholeStack.Doctor;

/// <summary>
/// Runs one seed. The real <c>kvctl doctor</c> must find nothing in a healthy cluster under load, then name an injected
/// fault and no other cause, and find nothing again after the fault.
/// </summary>
internal sealed class DoctorRun
{
    private const int SilentDiagnoses = 5;

    public static readonly TimeSpan NamingBound = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan ClearingBound = TimeSpan.FromSeconds(120), RunMax = TimeSpan.FromMinutes(5);

    /// <summary>These name no cause. They may appear while a fault is new, and after it.</summary>
    private static readonly string[] Symptoms =
    [
        "no_leader", "not_ready", "no_report", "node_unreachable", "keyspace_unavailable", "calls_failing",
        "replica_behind",
    ];

    private readonly StackWorld _world;
    private readonly Dictionary<SimulatedProcess, SimulatedMonitoring> _monitoring = [];
    private string[] _expected = [];
    private TimeSpan _namedAfter;
    private bool _isOver;

    public DoctorRun(ulong seed, TextWriter? trace) =>
        _world = new StackWorld(seed, new SimulationOptions { Trace = trace });

    private Site Site => _world.Primary;

    private string Fault => _expected is [] ? "no fault" : string.Join(", ", _expected);

    public override string ToString() =>
        $"{Site.Cluster.Nodes.Count} nodes, {Fault}, named after {_namedAfter.TotalSeconds:F0} s";

    /// <summary>Returns the first violation, or null.</summary>
    public async Task<string?> RunAsync()
    {
        try
        {
            return await _world.CheckAsync(RunPhasesAsync, RunMax);
        }
        finally
        {
            foreach (var monitoring in _monitoring.Values) monitoring.Dispose();
        }
    }

    private async Task RunPhasesAsync()
    {
        await Site.StartAsync();
        _world.Every(TimeSpan.FromMilliseconds(10), MonitorNewProcesses);
        await using var client = _world.Connect(Site);
        var load = WriteAsync(client);
        await _world.PassAsync(6);
        await RequireSilenceAsync();

        (_expected, var end) = NamedFaults.Begin(Site, _world.Seed);
        _world.Log(() => $"the fault begins: {Fault}");
        _namedAfter = await AwaitAsync(NamingBound, problems => _expected.All(problems.Contains));

        end();
        await AwaitAsync(ClearingBound, problems => problems is []);
        await RequireSilenceAsync();
        _isOver = true;
        await load;
    }

    private void MonitorNewProcesses()
    {
        foreach (var node in Site.Cluster.Nodes.Where(node => node.MayRun))
            if (Site.ServerOf(node) is var (process, _) && !_monitoring.ContainsKey(process))
                process.Run(() => _monitoring[process] = new SimulatedMonitoring(Site.Cluster, node, process));
    }

    private SimulatedMonitoring MonitoringOf(ulong node)
    {
        MonitorNewProcesses();
        return _monitoring[Site.ServerOf(Site.Cluster.MachineOf(new(node)))!.Value.Process];
    }

    private async Task WriteAsync(KvClient client)
    {
        while (!_isOver)
        {
            await _world.PassUpToAsync(0.5);
            try
            {
                await client.PutAsync($"{(char)('a' + _world.Random.Next(26))}/key", "value");
            }
            catch (KvException e) when (e.IsTransient)
            {
                _world.Log(() => $"a put has failed: {e.Message}");
            }
        }
    }

    /// <summary>Requires that a healthy cluster shows not even a symptom.</summary>
    private async Task RequireSilenceAsync()
    {
        for (var i = 0; i < SilentDiagnoses; i++)
        {
            if (await DiagnoseAsync() is ([_, ..], var report))
                throw new ViolationException($"doctor reports a problem of a healthy cluster: {report}");
            await _world.PassUpToAsync(2);
        }
    }

    private static bool IsSymptom(string problem) => Symptoms.Contains(problem.Split(' ')[0]);

    /// <summary>Repeats the diagnosis until it is as expected, and returns how long that took.</summary>
    private async Task<TimeSpan> AwaitAsync(TimeSpan bound, Func<List<string>, bool> isExpected)
    {
        var began = _world.Now;
        while (true)
        {
            var (problems, report) = await DiagnoseAsync();
            _world.Log(() => $"doctor names [{string.Join(", ", problems)}]");
            if (problems.Except(_expected).FirstOrDefault(problem => !IsSymptom(problem)) is { } wrong)
                throw new ViolationException($"with {Fault}, doctor has named {wrong}: {report}");
            if (isExpected(problems)) return _world.Now - began;
            if (_world.Now - began > bound)
                throw new ViolationException($"with {Fault}, doctor still reports: {report}");
            await _world.PassUpToAsync(3);
        }
    }

    private async Task<(List<string> Problems, string Report)> DiagnoseAsync()
    {
        var (output, errors) = (new MemoryStream(), new StringWriter());
        using var console = new CliConsole(output, errors, input: null, static _ => null)
        {
            ConfigureClient = options =>
            {
                var open = _world.Attach(options, _world.Application).Channels!;
                options.Channels = (url, observer, id, generation) =>
                    new MonitoredChannel(open(url, observer, id, generation), MonitoringOf);
            },
        };
        var invocation = new InvocationConfiguration
        {
            ProcessTerminationTimeout = null,
            EnableDefaultExceptionHandler = false,
            Error = errors,
        };
        await Kvctl.Parse(Kvctl.Build(console), ["doctor", "-o", "json", "--endpoints", Site.Endpoints()])
            .InvokeAsync(invocation);
        if (output.Length == 0) throw new ViolationException($"doctor has failed: {errors}");

        var problems = JsonDocument.Parse(output.ToArray()).RootElement.GetProperty("problems");
        return ([.. problems.EnumerateArray().Select(NameOf)], JsonSerializer.Serialize(problems));

        static string NameOf(JsonElement problem) => string.Join(' ', problem.GetProperty("nodes").EnumerateArray()
            .Select(node => $"{node.GetProperty("node")}").Prepend(problem.GetProperty("kind").GetString()));
    }
}
