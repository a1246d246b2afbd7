using System.Text.Json;
using KvStore.Client;
using KvStore.Collections;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.Collections;

/// <summary>
/// Tests the indexes that <see cref="KvCollection{T}"/> maintains itself. Writers compete for few ids and email
/// addresses. Readers record the stored keys of one snapshot, which <see cref="CollectionHistory"/> checks.
/// </summary>
internal sealed class CollectionWorkload : IWorkload
{
    private const string Name = "members";
    private const int Ids = 16, Cities = 3;

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(100);
    private static readonly KvIndex<Member> ByEmail = new("email", member => [member.Email]) { IsUnique = true };
    private static readonly KvIndex<Member> ByCity = new("city", member => [member.City]);

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        await (actor.Role == RecordingClientRole.Reader ? AuditAsync(actor) : WriteAsync(actor, actor.Random.Next(4)));
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    /// <summary>The last put leaves a record, or fails because of another one, so the audit is never empty.</summary>
    public async Task<bool> FinishAsync(RecordingClient actor) =>
        await FinalReads.RepeatAsync(() => WriteAsync(actor, kind: 0))
        && await FinalReads.RepeatAsync(() => AuditAsync(actor));

    private static Task<bool> WriteAsync(RecordingClient actor, int kind)
    {
        var (first, second) = (Draw(actor.Random), Draw(actor.Random));
        return actor.WriteAsync(Name, "write-member", null, async client =>
        {
            var members = new KvCollection<Member>(client, Name, member => [member.Id], ByEmail, ByCity);
            try
            {
                await (kind switch
                {
                    0 => members.PutAsync(first),
                    1 => members.InsertAsync(first),
                    2 => members.DeleteAsync([first.Id]),
                    _ => client.RunAsync(tx => Task.WhenAll(members.PutAsync(tx, first), members.PutAsync(tx, second))),
                });
                return "written";
            }
            catch (KvUniqueViolationException)
            {
                return "duplicate";
            }
        });
    }

    /// <summary>Scans the keys themselves, because a query would report a wrong entry only as a failed read.</summary>
    private static Task<bool> AuditAsync(RecordingClient actor) =>
        actor.ReadAsync(Name, CollectionHistory.Audit, async client =>
        {
            var snapshot = await client.SnapshotAsync();
            var records = await snapshot.ScanAsync<Member>(KvKey.Of(Name).Range).Select(record => record.Value)
                .ToListAsync();
            var entries = await snapshot.ScanAsync(KvRange.Prefix($"{Name}.index."))
                .Select(entry => $"{entry.KeyText} {entry.ValueText}").ToListAsync();
            return JsonSerializer.SerializeToNode(new CollectionAudit([.. records.SelectMany(EntriesOf)], entries));
        });

    private static string[] EntriesOf(Member member)
    {
        var record = KvKey.Of(Name).Append(member.Id);
        return
        [
            $"{KvKey.Of($"{Name}.index.email").Append(member.Email)} {record}",
            $"{KvKey.Of($"{Name}.index.city").Append(member.City, member.Id)} {record}",
        ];
    }

    private static Member Draw(Random random) =>
        new(random.Next(Ids), $"{random.Next(Ids)}@example.com", $"city{random.Next(Cities)}");

    private sealed record Member(int Id, string Email, string City);
}
