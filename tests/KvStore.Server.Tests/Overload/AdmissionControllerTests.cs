using System.Diagnostics.Metrics;
using KvStore.Node;
using KvStore.Server.Metrics;
using KvStore.Server.Overload;

namespace KvStore.Server.Tests.Overload;

/// <summary>Offers generated loads to the controller in virtual time.</summary>
public sealed class AdmissionControllerTests
{
    private static readonly TimeSpan LoadTime = Seconds(4), ModestGap = Seconds(0.02), ModestBound = Seconds(0.25);

    public static TheoryData<int> Seeds { get; } = [.. Enumerable.Range(0, 8)];

    [Theory, MemberData(nameof(Seeds))]
    public void An_overloaded_node_keeps_its_throughput_serves_a_modest_client_and_recovers(int seed)
    {
        var random = new Random(seed);
        var (factor, connections) = (seed % 2 == 0 ? 3 : 10, seed / 2 % 2 == 0 ? 1 : 1000);
        var batchSize = seed < 4 ? random.Next(16, 65) : 1;
        var capacity = random.Next(4000, 4000 + (1000 * batchSize));
        // At one address, thousands of connections with a few single calls each look like as many modest clients.
        var address = (connections, batchSize) is (1000, 1) ? "10.0.0.2" : "10.0.0.1";
        using var node = new ModelNode(capacity);
        var (greedy, modest) = (new ModelClient("greedy", batchSize, address), new ModelClient("modest"));
        node.Repeat(() => Gap(random, (double)factor * capacity / batchSize), LoadTime,
            () => node.Send(greedy, random.Next(connections)));
        node.Repeat(() => ModestGap, LoadTime + Seconds(3), () => node.Send(modest));

        node.RunUntil(LoadTime);
        var overload = node.Controller.ReadOverload();
        node.RunUntil(LoadTime + Seconds(15));

        Assert.InRange(greedy.UnitsServed(default, LoadTime) / LoadTime.TotalSeconds / capacity, 0.9, 1.01);
        Assert.All(modest.Results, result => Assert.True(result.Error is null && result.Duration < ModestBound));
        Assert.InRange(modest.Results.Last(result => result.Duration > Seconds(0.001)).Ended, default,
            LoadTime + Seconds(2));

        var refusals = greedy.Results.Select(result => result.Error).OfType<NodeError>().ToList();
        Assert.NotEmpty(refusals);
        Assert.DoesNotContain(refusals, error =>
            error is not { Code: NodeErrorCode.ResourceExhausted, OutcomeUnknown: false, RetryAfter.Ticks: > 0 });
        Assert.Equal(address, overload?.Source.Client);
        Assert.Null(node.Controller.ReadOverload());
    }

    [Theory, MemberData(nameof(Seeds))]
    public void A_load_within_the_capacity_is_served_completely_at_any_distance(int seed)
    {
        var random = new Random(seed);
        var (capacity, batchSize) = (random.Next(2000, 100_000), random.Next(8, 65));
        using var node = new ModelNode(capacity, roundTrip: Seconds(seed % 2 * 0.15 * random.NextDouble()));
        var client = new ModelClient("steady", batchSize);
        node.Repeat(() => Gap(random, 0.7 * capacity / batchSize), Seconds(6), () => node.Send(client));

        node.RunUntil(Seconds(6));

        Assert.All(client.Results, result => Assert.Null(result.Error));
        Assert.InRange(client.UnitsServed(default, Seconds(6)), 0.6 * capacity * 6, capacity * 6);
        Assert.Null(node.Controller.ReadOverload());
    }

    [Theory]
    [InlineData(20, 0), InlineData(500, 0), InlineData(500, 5), InlineData(20_000, 5)]
    public void A_slow_or_stalled_node_refuses_nothing_without_a_substantial_backlog(int capacity, int stallSeconds)
    {
        using var node = new ModelNode(capacity);
        var client = new ModelClient("test");
        node.Stall(Seconds(stallSeconds));

        for (var call = 0; call < AdmissionController.BacklogMin; call++) node.Send(client);
        node.RunUntil(Seconds(120));

        Assert.Equal(AdmissionController.BacklogMin, client.UnitsServed(default, Seconds(120)));
    }

    [Fact]
    public void Calls_that_never_finish_do_not_keep_other_calls_out()
    {
        using var node = new ModelNode(capacity: 10_000);
        var (stuck, healthy) = (new ModelClient("app") { IsStuck = true }, new ModelClient("app"));
        node.Repeat(() => Seconds(0.001), LoadTime, () => node.Send(stuck));
        node.Repeat(() => ModestGap, LoadTime, () => node.Send(healthy));

        node.RunUntil(LoadTime + Seconds(1));

        Assert.Equal((int)(LoadTime / ModestGap) - 1, healthy.Results.Count);
        Assert.All(healthy.Results, result => Assert.True(result.Error is null && result.Duration < ModestBound));
    }

    [Fact]
    public void A_call_that_cannot_meet_its_deadline_is_refused_instead_of_run()
    {
        using var node = new ModelNode(capacity: 2000);
        var client = new ModelClient("hurried") { Timeout = Seconds(0.5) };
        node.Repeat(() => Seconds(1.0 / 4000), LoadTime, () => node.Send(client));

        node.RunUntil(LoadTime);

        Assert.InRange(client.UnitsServed(default, LoadTime) / LoadTime.TotalSeconds, 1800, 2000);
        Assert.DoesNotContain(client.Results, result => result.Duration > client.Timeout);
        Assert.Contains(client.Results,
            result => result.Error is { Code: NodeErrorCode.ResourceExhausted, OutcomeUnknown: false });
    }

    [Fact]
    public void Clients_at_two_addresses_share_the_capacity_whatever_their_connections()
    {
        using var node = new ModelNode(capacity: 10_000);
        var (few, many) = (new ModelClient("few", 64), new ModelClient("many", 64, "10.0.0.2"));
        for (var connection = 0; connection < 20; connection++) SendAgainAndAgain(few, connection);
        node.Repeat(() => Seconds(0.002), LoadTime, () => node.Send(many, (int)node.Elapsed.TotalMilliseconds));

        node.RunUntil(LoadTime);

        Assert.InRange((double)few.UnitsServed(default, LoadTime) / many.UnitsServed(default, LoadTime), 0.8, 1.25);

        void SendAgainAndAgain(ModelClient client, int connection) =>
            node.Send(client, connection, ended: () => SendAgainAndAgain(client, connection));
    }

    [Theory]
    [InlineData(100), InlineData(600)]
    public void Clients_that_obey_the_hints_are_not_refused_much_more_often_than_served(int callers)
    {
        using var node = new ModelNode(capacity: 10_000);
        var client = new ModelClient("greedy", 64);
        for (var connection = 0; connection < callers; connection++) SendAgainAndAgain(connection);

        node.RunUntil(Seconds(30));

        var served = client.Results.Count(result => result.Error is null);
        Assert.InRange(served * 64 / 30.0, 9000, 10_000);
        Assert.InRange(client.Results.Count - served, 1, 1.5 * served);

        void SendAgainAndAgain(int connection) => node.Send(client, connection, ended: () =>
            node.After(client.Results[^1].Error?.RetryAfter ?? TimeSpan.Zero, () => SendAgainAndAgain(connection)));
    }

    [Fact]
    public void A_metric_names_the_only_source_of_an_overload()
    {
        using var node = new ModelNode(capacity: 10_000);
        var greedy = new ModelClient("greedy", 64, "10.0.0.2");
        node.Repeat(() => Seconds(0.002), LoadTime, () => node.Send(greedy));
        node.RunUntil(LoadTime);

        using var meter = new Meter("overload");
        using var listener = new MeterListener();
        List<(double Share, object? Client)> sources = [];
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter == meter) listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<double>((_, share, tags, _) =>
            sources.Add((share, tags.ToArray().Single(tag => tag.Key == "client").Value)));
        listener.Start();
        OverloadMetrics.Describe(meter, node.Controller);
        listener.RecordObservableInstruments();

        Assert.Equal((1.0, "10.0.0.2"), Assert.Single(sources));
    }

    private static TimeSpan Seconds(double count) => TimeSpan.FromSeconds(count);

    /// <summary>Returns the time until the next of many independent arrivals.</summary>
    private static TimeSpan Gap(Random random, double perSecond) =>
        Seconds(-Math.Log(1 - random.NextDouble()) / perSecond);
}
