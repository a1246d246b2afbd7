using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Tests;
using Xunit.Abstractions;

namespace KvStore.Cli.Tests.Diagnostics.Deployments;

/// <summary>
/// Makes the <see cref="Mistakes"/> on real nodes. The node's own message or <c>kvctl doctor</c> must name the true
/// cause, and doctor must never name another one. A pattern in KV_MISTAKES selects mistakes by name.
/// </summary>
public sealed class FirstDeploymentTests(ITestOutputHelper output)
{
    private const int Seed = 114, AtOnce = 4;

    /// <summary>These name no cause, or are true at any time on a busy machine.</summary>
    private static readonly string[] Symptoms =
    [
        "not_ready", "no_leader", "no_report", "calls_failing", "replica_behind", "starved_cpu", "long_gc", "slow_disk",
        "memory_tight",
    ];

    private static readonly string[] Noise = ["starved_cpu", "long_gc", "slow_disk", "memory_tight"];

    private enum Outcome { InvalidSetting, NodeMessage, CommandMessage, Doctor, DoctorNote, Harmless }

    [Theory]
    [InlineData("Founders is omitted on all nodes")]
    [InlineData("Token is mistyped on node 3")]
    [InlineData("the volume is empty on node 3")]
    [InlineData("the start is omitted on node 3")]
    [InlineData("Join has a wrong port on node 4")]
    [Trait("Category", "Long")]
    public async Task Doctor_names_a_common_mistake(string name) =>
        Assert.Equal(Outcome.Doctor, await MakeAsync(Mistakes.All.Single(mistake => mistake.Name == name)));

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_true_cause_of_each_generated_mistake_is_named()
    {
        var pattern = Environment.GetEnvironmentVariable("KV_MISTAKES") ?? "";
        var mistakes = Mistakes.All.Where(mistake => Regex.IsMatch($"{mistake}", pattern)).ToArray();
        new Random(Seed).Shuffle(mistakes);
        var (outcomes, failures) = (new ConcurrentBag<(Outcome Outcome, Mistake Of)>(), new ConcurrentBag<string>());

        var sample = mistakes.Take(TestSize.Of(quick: 12, full: mistakes.Length));
        await Parallel.ForEachAsync(sample, new ParallelOptions { MaxDegreeOfParallelism = AtOnce }, async (each, _) =>
        {
            if (await Record.ExceptionAsync(async () => outcomes.Add((await MakeAsync(each), each))) is { } failure)
                failures.Add($"{each}: {failure.Message}");
        });

        output.WriteLine(string.Join(", ", outcomes.CountBy(each => each.Outcome)));
        foreach (var line in outcomes.Select(each => $"{each.Outcome}: {each.Of}").Order(StringComparer.Ordinal))
            output.WriteLine(line);
        Assert.True(failures.IsEmpty, string.Join('\n', failures.Order(StringComparer.Ordinal)));
    }

    private static async Task<Outcome> MakeAsync(Mistake mistake)
    {
        await using var deployment = new Deployment(mistake.Setup);
        if (mistake.IsAtRestart)
        {
            await deployment.StartAsync();
            await Patiently.UntilAsync(() => deployment.IsReady, "the cluster is ready");
        }
        mistake.Make(deployment);

        // To the other nodes, a node with an invalid setting is one that was never started.
        if (deployment.Validate() is [_, ..] errors)
        {
            Assert.All(errors, error => Assert.Matches(mistake.Cause, error));
            return Outcome.InvalidSetting;
        }

        await deployment.StartAsync();
        if (mistake.Setup == Setup.Users)
        {
            await Patiently.UntilAsync(() => deployment.IsReady, "the cluster is ready");
            var message = await deployment.RunCommandsAsync() ?? "All commands have succeeded.";
            Assert.Matches(mistake.Cause, message);
            return Outcome.CommandMessage;
        }

        var (outcome, last) = (default(Outcome?), "");
        var failure = await Record.ExceptionAsync(() => Patiently.UntilAsync(async () =>
        {
            await deployment.CollectExitsAsync();
            var run = await deployment.RunAsync("doctor", "-o", "json");
            last = Regex.Replace(run.Output + run.Error, @"\s+", " ");
            return (outcome = await JudgeAsync(mistake, deployment, run)) is not null;
        }, "the cause is named"));
        Assert.True(failure is null, $"{failure?.Message} {last}");
        return outcome!.Value;
    }

    /// <summary>Returns null while the outcome is open.</summary>
    private static async Task<Outcome?> JudgeAsync(Mistake mistake, Deployment deployment, CliRun run)
    {
        if (run.Output.Length == 0) return Regex.IsMatch(run.Error, mistake.Cause) ? Outcome.Doctor : null;
        var report = JsonDocument.Parse(run.Output).RootElement;
        var problems = report.GetProperty("problems").EnumerateArray()
            .Select(problem => (Kind: problem.GetProperty("kind").GetString()!, Text: TextOf(problem)))
            .Where(problem => !Noise.Contains(problem.Kind)).ToList();
        var causes = problems.Select(problem => problem.Kind).Except(Symptoms).ToList();
        // A joining node is first unknown to the cluster, and is then listed before it has opened its ports.
        string[] joining = mistake.Setup == Setup.FourthNode
            ? ["endpoint_unreachable", "node_not_joined", "node_down", "node_unreachable"] : [];

        if (deployment.Exits.Count > 0)
        {
            Assert.All(deployment.Exits, message => Assert.Matches(mistake.Cause, message));
            Assert.Empty(causes.Except(joining)
                .Except(["founder_missing", "node_down", "node_unreachable", "no_response"]));
            Assert.True(problems.Count > 0, "Doctor has found no problem.");
            return Outcome.NodeMessage;
        }

        Assert.Empty(causes.Except([mistake.Kind, mistake.LaterKind, .. joining]));
        var kind = BlamesJoin(deployment) ? "endpoint_unreachable"
            : causes.Find(cause => cause == mistake.LaterKind) ?? mistake.Kind;
        if (problems.Exists(problem => problem.Kind == kind && Regex.IsMatch(problem.Text, mistake.Cause)))
            return kind != "endpoint_unreachable" || deployment.IsReady || BlamesJoin(deployment)
                ? Outcome.Doctor : null;
        if (problems.Count > 0) return null;
        if (mistake.DropsProtection)
            return Regex.IsMatch($"{report.GetProperty("not_examined")}", mistake.Cause) ? Outcome.DoctorNote : null;
        Assert.True(mistake.MayBeHarmless, "Doctor has found no problem.");
        return await WorksAsync(deployment) ? Outcome.Harmless : null;
    }

    /// <summary>Whether the fourth node logs that its mistyped setting names no node.</summary>
    private static bool BlamesJoin(Deployment deployment) =>
        deployment.Running.GetValueOrDefault(4)?.Join is { } join
        && join != $"http://{deployment.Intended(1).ClientAddress}"
        && deployment.Log.Lines.Any(line => Regex.IsMatch(line, $"No node answers at {Regex.Escape(join)} .* Join "));

    private static string TextOf(JsonElement problem) =>
        string.Join(' ', ((string[])["summary", "evidence", "remedy"]).Select(name => problem.GetProperty(name)));

    /// <summary>Whether all nodes serve the same data, and advertise the addresses at which the others run.</summary>
    private static async Task<bool> WorksAsync(Deployment deployment)
    {
        if (!deployment.IsReady) return false;
        Assert.Equal(0, (await deployment.RunAsync("put", "key", "value")).ExitCode);
        var endpoints = deployment.Kvctl["endpoints"];
        var works = true;
        foreach (var node in deployment.Running.Values)
        {
            deployment.Kvctl["endpoints"] = node.ClientAddress;
            Assert.Equal("value", (await deployment.RunAsync("get", "key")).Output.TrimEnd());
            var listed = (await deployment.RunAsync("node", "list")).Output;
            works &= deployment.Running.Values
                .All(each => listed.Contains(each.ClientAddress, StringComparison.Ordinal));
        }
        deployment.Kvctl["endpoints"] = endpoints;
        return works;
    }
}
