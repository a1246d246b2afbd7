using System.Globalization;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks one election against the responses that its clients received. The pair of leader token and proclamation count
/// must never decrease. While a leader's lease is certainly alive, no new leader may appear and every query must return
/// that leader. No query may return a leader after the end of its leadership was acknowledged. Every returned value
/// must be the value that was proclaimed under the returned proclamation number.
/// </summary>
/// <param name="trustsLeases">Whether clocks stay within their drift bound. Otherwise a query may be stale, and a
/// lease's TTL proves nothing.</param>
internal sealed class ElectionCheck(string election, bool trustsLeases, Findings findings)
{
    public const string Name = "election";

    /// <summary>
    /// The fraction of its TTL for which a lease is certainly alive. While clocks stay within their drift bound, a
    /// lease lasts at least 1 / 1.025 of its TTL, and this constant is slightly lower.
    /// </summary>
    private const double Certain = 0.95;

    private readonly List<Candidacy> _candidacies = [];
    private readonly Dictionary<ulong, Candidacy> _byLease = [];
    private readonly List<Sighting> _sightings = [];

    private enum EvidenceKind { Won, Proclaimed, Seen }

    /// <summary>
    /// A response that names an election's leader. It proves that <c>Token</c> had won the election by the time
    /// <c>Return</c>.
    /// </summary>
    private readonly record struct Evidence(long Call, long Return, ulong Token, ulong Proclaimed, EvidenceKind Kind,
        string Value)
    {
        public (ulong, ulong) State => (Token, Proclaimed);
        public override string ToString() =>
            $"\"{Value}\" (token {Token}, proclamation {Proclaimed}) was {(Kind == EvidenceKind.Won ? "elected" : Kind == EvidenceKind.Seen ? "seen" : "proclaimed")}";
    }

    public string Election => election;

    public Candidacy Campaign(LeaseId lease, TimeSpan timeToLive, string value, long granted, bool winsOnce)
    {
        var candidacy = new Candidacy(lease, timeToLive, value, granted) { WinsOnce = winsOnce };
        if (!_byLease.TryAdd(lease.Value, candidacy)) findings.Report(Name, $"lease {lease} was granted twice");
        _candidacies.Add(candidacy);
        return candidacy;
    }

    public Sighting Seen(long call, long at, LockDescription leader)
    {
        var sighting = Sighting.Of(call, at, leader);
        Add(sighting);
        return sighting;
    }

    public void Add(Sighting sighting) => _sightings.Add(sighting);

    /// <summary>Records a response which says that the token no longer leads.</summary>
    public void Ended(Candidacy candidacy, long at) => candidacy.TokenEnded = Math.Min(candidacy.TokenEnded, at);

    public void Finish()
    {
        var wins = _candidacies.Where(each => each.Token != 0).OrderBy(each => each.Token).ToList();
        for (var i = 1; i < wins.Count; i++)
            if (wins[i].Token == wins[i - 1].Token)
                Report($"leases {wins[i - 1].Lease} and {wins[i].Lease} both lead with token {wins[i].Token}");
        foreach (var sighting in _sightings) CheckSighting(sighting);
        var evidence = EvidenceOf(wins);
        CheckOrder(evidence);
        CheckOneLeads(wins, evidence);
        CheckSeen(wins);
    }

    private List<Evidence> EvidenceOf(List<Candidacy> wins)
    {
        List<Evidence> evidence = [
            .. wins.Select(win => new Evidence(win.Called, win.WonAt, win.Token, 0, EvidenceKind.Won, win.Value))];
        foreach (var win in wins)
            for (var i = 0; i < win.Proclamations.Count; i++)
                if (win.Proclamations[i] is { Done: not Candidacy.Never } done)
                    evidence.Add(
                        new Evidence(done.Call, done.Done, win.Token, (ulong)i + 1, EvidenceKind.Proclaimed,
                            done.Value));
        evidence.AddRange(
            _sightings.Where(each => each.Token != 0).Select(
                each => new Evidence(each.Call, each.Return, each.Token, each.Proclaimed, EvidenceKind.Seen,
                    each.Value)));
        return evidence;
    }

    /// <summary>
    /// Checks that no call returns an older leader or proclamation than a call that had finished before it began.
    /// </summary>
    private void CheckOrder(List<Evidence> evidence)
    {
        var returned = evidence.OrderBy(each => each.Return).ToList();
        var (next, newest) = (0, default(Evidence));
        foreach (var each in evidence.OrderBy(each => each.Call))
        {
            for (; next < returned.Count && returned[next].Return < each.Call; next++)
                if (returned[next].State.CompareTo(newest.State) > 0) newest = returned[next];
            var order = each.State.CompareTo(newest.State);
            if (each.Kind == EvidenceKind.Seen ? order >= 0 || !trustsLeases : order > 0) continue;
            Report($"{each} by a call at {At(each.Call)}, after {newest} at {At(newest.Return)}");
            return;
        }
    }

    /// <summary>
    /// Checks that leaderships do not overlap. No response may show a leader with a higher token while the previous
    /// leader has not resigned and its lease is certainly still alive.
    /// </summary>
    private void CheckOneLeads(List<Candidacy> wins, List<Evidence> evidence)
    {
        var returned = evidence.OrderBy(each => each.Return).ToList();
        var greatest = new List<Evidence>(returned.Count);
        foreach (var each in returned)
            greatest.Add(greatest.Count > 0 && greatest[^1].Token >= each.Token ? greatest[^1] : each);
        foreach (var win in wins)
        {
            var until = LeadsUntil(win);
            var before = FirstFrom(returned, evidence => evidence.Return, until) - 1;
            if (before >= 0 && greatest[before] is var other && other.Token > win.Token)
                Report($"{other} at {At(other.Return)}, while token {win.Token} of lease {win.Lease} led until "
                    + $"{At(until)} at least: its renewal of {At(win.Confirmed)} was confirmed, and it lives for "
                    + $"{win.TimeToLive.TotalSeconds} s");
        }
    }

    /// <summary>
    /// Checks that a query returns the winner if it ran between the win and the earliest possible end of the
    /// leadership. Also checks that no query returns the winner after the leadership has ended.
    /// </summary>
    private void CheckSeen(List<Candidacy> wins)
    {
        if (!trustsLeases) return;
        var byCall = _sightings.OrderBy(each => each.Call).ToList();
        foreach (var win in wins)
        {
            var until = LeadsUntil(win);
            for (var i = FirstFrom(byCall, seen => seen.Call, win.WonAt); i < byCall.Count && byCall[i].Call < until;
                 i++)
                if (byCall[i].Return < until && byCall[i].Token != win.Token)
                    Report($"who asked at {At(byCall[i].Call)} was told of token {byCall[i].Token} at "
                        + $"{At(byCall[i].Return)}; token {win.Token} had been given at {At(win.WonAt)} and led until "
                        + $"{At(until)} at least");
            if (win.Proclamations.FirstOrDefault(
                each => each.Done != Candidacy.Never
                    && each.Call > Math.Min(win.TokenEnded, win.LeaseEnded)) is { } late)
                Report($"\"{late.Value}\" was proclaimed with token {win.Token} at {At(late.Done)}, after its end had "
                    + $"been answered at {At(Math.Min(win.TokenEnded, win.LeaseEnded))}");
        }
        foreach (var each in byCall)
        {
            if (each.Token == 0 || !_byLease.TryGetValue(each.Lease, out var candidacy)) continue;
            if (each.Call > candidacy.LeaseEnded || each.Token == candidacy.Token && each.Call > candidacy.TokenEnded)
                Report($"who asked at {At(each.Call)} was told of token {each.Token} of lease {each.Lease}, though its "
                    + $"end had been answered at {At(Math.Min(candidacy.TokenEnded, candidacy.LeaseEnded))}");
        }
    }

    /// <summary>
    /// Checks the value that a query returned for a leader. Before the first proclamation, the value must be the
    /// leader's campaign value. Afterwards it must be the value of the proclamation with the reported number, and the
    /// leader must have sent that proclamation before the query returned.
    /// </summary>
    private void CheckSighting(Sighting seen)
    {
        if (seen.Token == 0) return;
        if (!_byLease.TryGetValue(seen.Lease, out var candidacy))
            Report($"token {seen.Token} was seen with lease {seen.Lease}, which never campaigned");
        else if (candidacy.Token != 0 && candidacy.Token != seen.Token && candidacy.WinsOnce)
            Report($"lease {seen.Lease} led with token {candidacy.Token} and with {seen.Token}, though it campaigned "
                + "once");
        else if (seen.Proclaimed == 0 ? seen.Value != candidacy.Value : !IsProclaimed(seen, candidacy))
            Report($"\"{seen.Value}\" was seen with token {seen.Token} of lease {seen.Lease} as proclamation "
                + $"{seen.Proclaimed}, answered at {At(seen.Return)}; it campaigned with \"{candidacy.Value}\", and no "
                + "such value was proclaimed by then");
    }

    private static bool IsProclaimed(Sighting seen, Candidacy candidacy) =>
        candidacy.Token == seen.Token && seen.Proclaimed <= (ulong)candidacy.Proclamations.Count
        && candidacy.Proclamations[(int)seen.Proclaimed - 1] is var proclamation && proclamation.Value == seen.Value
        && proclamation.Call < seen.Return;

    /// <summary>The time until which the leader had not resigned and its lease was certainly alive.</summary>
    private long LeadsUntil(Candidacy win) =>
        Math.Min(win.EndCalled, win.Confirmed + (trustsLeases ? (long)(win.TimeToLive.Ticks * 100 * Certain) : 0));

    private static int FirstFrom<T>(List<T> ordered, Func<T, long> timeOf, long time)
    {
        var (low, high) = (0, ordered.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (timeOf(ordered[middle]) < time) low = middle + 1;
            else high = middle;
        }
        return low;
    }

    private void Report(string what) => findings.Report(Name, $"election {election}: {what}");

    private static string At(long time) => string.Create(CultureInfo.InvariantCulture, $"{time / 1e9:F6} s");
}
