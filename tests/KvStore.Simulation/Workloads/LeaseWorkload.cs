using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Clients hold leases with keys in all groups. A lease is certainly alive for most of its TTL after its newest
/// confirmed renewal was sent. During that time, its keys must exist and renewals must succeed. Once a client has
/// observed the end of a lease in any way, no group may accept a put with it. After all renewals have stopped, every
/// leased key must be deleted, and every group must remove its leases.
/// </summary>
internal sealed class LeaseWorkload(SimulationRun run) : IWorkload
{
    private const string Check = "lease";
    private static readonly string[] KeyPrefixes = ["b", "i", "q", "y"];
    /// <summary>
    /// The fraction of its TTL for which a lease is certainly alive. With clocks within their drift bound, a lease
    /// lasts for at least 1 / 1.025 of its TTL.
    /// </summary>
    private const double Certain = 0.95;
    private static readonly TimeSpan TimeToLiveMax = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan EndOfAllMax = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(2);

    private readonly List<string> _keys = [];
    private readonly List<LeaseId> _leases = [];
    private int _numbers;

    public string Name => "lease";

    /// <summary>A lease as its client sees it.</summary>
    private sealed class Held(LeaseId id, TimeSpan timeToLive, long confirmed)
    {
        public LeaseId Id { get; } = id;
        public TimeSpan TimeToLive { get; } = timeToLive;
        /// <summary>When the newest confirmed grant or renewal was sent.</summary>
        public long Confirmed { get; set; } = confirmed;
        public bool IsRevoked { get; set; }
        /// <summary>Whether a group has refused a put because the lease was closing.</summary>
        public bool IsClosing { get; set; }
        /// <summary>Whether a response has shown that the lease has expired or was revoked.</summary>
        public bool HasEnded { get; set; }
        public List<string> Keys { get; } = [];
    }

    public async Task RunAsync(SimulatedClient client)
    {
        while (!client.IsOver)
        {
            if (await GrantAsync(client) is not { } held)
            {
                await client.ThinkAsync();
                continue;
            }
            for (var steps = client.Random.Next(12); steps > 0 && !client.IsOver; steps--)
            {
                await StepAsync(client, held);
                await client.ThinkAsync();
            }
            if (client.Random.Chance(40)) await RevokeAsync(client, held);
            else if (client.Random.Chance(30)) await AwaitExpiryAsync(client, held);
            foreach (var prefix in held.HasEnded ? KeyPrefixes : []) await PutAsync(client, held, prefix);
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        await run.Cluster.DelayAsync(TimeToLiveMax);
        var until = run.Cluster.Clock.Now + EndOfAllMax;
        foreach (var key in _keys)
        {
            while (await client.ReadAsync(key, ReadConsistency.Quorum) is { Value: not null } && !run.IsHalted)
            {
                if (run.Cluster.Clock.Now > until)
                {
                    run.Findings.Report(Check,
                        $"\"{key}\" is still there {EndOfAllMax.TotalSeconds} s after all leases had ended");
                    return;
                }
                await run.Cluster.DelayAsync(TimeSpan.FromMilliseconds(100));
            }
        }
        // An expired lease must never be renewable again.
        foreach (var owned in _leases.GroupBy(lease => lease.Owner))
        {
            foreach (var part in owned.Chunk(LeaseLimits.LeasesPerCommandMax))
            {
                var reply = await CallAsync(client, owned.Key, KeepAlive(part), CallRetry.UntilAnswered);
                if (!reply.IsAnswered) continue;
                var unusable = UnusableLeases.Parser.ParseFrom(reply.Answer.Response ?? []);
                var ended = unusable.Ended.Count + unusable.Closing.Count;
                if (ended != part.Length)
                    run.Findings.Report(Check,
                        $"{part.Length - ended} leases of group {owned.Key} were renewed after they had ended");
            }
        }
    }

    public void Finish()
    {
    }

    private Task StepAsync(SimulatedClient client, Held held) => client.Random.Next(10) switch
    {
        < 3 => PutAsync(client, held, client.Random.Pick(KeyPrefixes)),
        < 6 => RenewAsync(client, held),
        _ => ReadAsync(client, held),
    };

    /// <summary>Observes the lease in every way that does not renew it, until one of them shows its end.</summary>
    private async Task AwaitExpiryAsync(SimulatedClient client, Held held)
    {
        while (!held.HasEnded && !client.IsOver)
        {
            await (client.Random.Next(5) switch
            {
                0 => PutAsync(client, held, client.Random.Pick(KeyPrefixes)),
                1 or 2 => LookUpAsync(client, held),
                _ => ReadAsync(client, held),
            });
            await client.ThinkAsync();
        }
    }

    private async Task LookUpAsync(SimulatedClient client, Held held)
    {
        var reply = await client.CallAsync(held.Id.Owner,
            node => node.Node.Leases.FindAsync(held.Id.Owner, held.Id, keysMax: 0, CancellationToken.None));
        // With a wrong clock, a deposed leader may answer that it has never heard of the lease.
        if (run.TrustsLeases && reply is { IsAnswered: true, Answer: null or { HasEnded: true } })
            ExpectEnded(client, held, "the lease was not found");
    }

    private async Task<Held?> GrantAsync(SimulatedClient client)
    {
        var timeToLive = client.Random.Between(LeaseLimits.TimeToLiveMin, TimeToLiveMax);
        if (run.RangeOf(client.Random.Pick(KeyPrefixes)) is not { } near) return null;
        var sent = client.Time;
        var reply =
            await CallAsync(client, near.Group,
                new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = (ulong)timeToLive.TotalMicroseconds } },
                CallRetry.WhenRefused);
        if (!reply.IsAnswered || reply.Answer.Status != CommandStatus.Ok) return null;
        var lease = new LeaseId((ulong)reply.Answer.Number);
        if (_leases.Contains(lease)) run.Findings.Report(Check, $"lease {lease} was granted twice");
        _leases.Add(lease);
        return new Held(lease, timeToLive, sent);
    }

    private async Task PutAsync(SimulatedClient client, Held held, string prefix)
    {
        var key = $"{prefix}-lease-{_numbers++}";
        _keys.Add(key);
        var outcome =
            await client.WriteAsync(key,
                new Command
                {
                    Put = new Put
                    {
                        Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8("held"),
                        Lease = held.Id.Value,
                    },
                });
        if (!outcome.IsDone) return;
        if (outcome.Result.ReadRefusal()?.Code == RefusalCode.LeaseClosing)
        {
            held.IsClosing = true;
            await RenewAsync(client, held);
            return;
        }
        // The previous cluster version, from which an upgrade starts, may lack this guarantee.
        if (outcome.Result.Status == CommandStatus.Ok && held.HasEnded && !run.Options.Upgrades)
            run.Findings.Report(Check, $"\"{key}\" was put with lease {held.Id} after its end had been observed");
        if (outcome.Result.Status == CommandStatus.Ok) held.Keys.Add(key);
        else if (outcome.Result.Status != CommandStatus.LeaseNotFound)
            run.Findings.Report(Check, $"a put with lease {held.Id} was answered with {outcome.Result.Status}");
        else ExpectEnded(client, held, "a put was refused");
    }

    private async Task RenewAsync(SimulatedClient client, Held held)
    {
        var sent = client.Time;
        var reply = await CallAsync(client, held.Id.Owner, KeepAlive([held.Id]), CallRetry.UntilAnswered);
        if (!reply.IsAnswered || UnusableLeases.Parser.ParseFrom(reply.Answer.Response ?? []).Closing.Count > 0) return;
        if (!reply.Answer.Flag) ExpectEnded(client, held, "a renewal was refused");
        else if (held.HasEnded) run.Findings.Report(Check, $"lease {held.Id} was renewed after it had ended");
        else if (held.IsRevoked) run.Findings.Report(Check, $"lease {held.Id} was renewed after it had been revoked");
        else if (held.IsClosing) run.Findings.Report(Check, $"lease {held.Id} was renewed while it was closing");
        else held.Confirmed = sent;
    }

    private async Task ReadAsync(SimulatedClient client, Held held)
    {
        if (held.Keys.Count == 0) return;
        var key = client.Random.Pick(held.Keys);
        if (await client.ReadAsync(key,
            run.TrustsLeases
                ? client.Random.Pick([ReadConsistency.Linearizable, ReadConsistency.Quorum, ReadConsistency.Follower])
                : ReadConsistency.Quorum) is { Value: null })
            ExpectEnded(client, held, $"\"{key}\" was gone");
    }

    private async Task RevokeAsync(SimulatedClient client, Held held)
    {
        // From now on the lease may be gone, whether or not the revocation is answered.
        held.IsRevoked = true;
        var reply =
            await CallAsync(client, held.Id.Owner,
                new GroupCommand { RevokeLease = new RevokeLease { Lease = held.Id.Value } }, CallRetry.WhenRefused);
        if (!reply.IsAnswered) return;
        held.HasEnded = true;
        await RenewAsync(client, held);
        // If ranges move, a key may have been in another group at the revocation, so the check below does not apply.
        if (run.Options.MovesRanges) return;
        foreach (var key in held.Keys)
        {
            if (run.RangeOf(key)?.Group != held.Id.Owner) continue;
            if (await client.ReadAsync(key, ReadConsistency.Quorum) is { Value: not null })
                run.Findings.Report(Check,
                    $"\"{key}\" was there after lease {held.Id} of its own group had been revoked");
        }
    }

    private void ExpectEnded(SimulatedClient client, Held held, string what)
    {
        held.HasEnded = true;
        var age = TimeSpan.FromTicks((client.Time - held.Confirmed) / 100);
        if (run.TrustsLeases && !held.IsRevoked && age < held.TimeToLive * Certain)
            run.Findings.Report(Check,
                $"{what} {age.TotalSeconds} s after the newest renewal of lease {held.Id}, which lives for "
                + $"{held.TimeToLive.TotalSeconds} s");
    }

    private static GroupCommand KeepAlive(IEnumerable<LeaseId> leases) =>
        new() { KeepLeasesAlive = new KeepLeasesAlive { Leases = { leases.Select(lease => lease.Value) } } };

    private static Task<Reply<CommandResult>> CallAsync(SimulatedClient client, GroupId group, GroupCommand command,
        CallRetry retry) =>
        client.Run.ClientNetwork.CallAsync<CommandResult>(client.Random.Pick(client.Run.Cluster.Nodes), CallTime * 1.5,
            (node, answer) =>
            node.Node.Writes.Propose(group, command, ClientBatch.DeadlineOf(node, CallTime), retry,
                (_, result, error) =>
                    answer(error is null ? Reply<CommandResult>.Of(result) : Reply<CommandResult>.Refused(error))));
}
