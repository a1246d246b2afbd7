using KvStore.Cli.Tests.SimulatedBackups;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;

namespace KvStore.Cli.Tests.LostKeys;

/// <summary>Tests the calls that need the value of a key for an index, while it is lost on all replicas.</summary>
public sealed class LostIndexedKeyCallTests
{
    private const string Lost = "users/lost", User = """{"name":"ann"}""";

    private static readonly KvIndexDefinition Index = new("users/", "name", new KvIndexField("/name"));

    [Scenario(1)]
    [Scenario(4, IsLong = true)]
    public void A_write_of_a_lost_indexed_key_fails_at_once_and_alone(int dataGroups)
    {
        using var scene = new LostKeyScene(dataGroups);
        var client = scene.Client;
        scene.Run(() => client.Indexes.CreateAsync(Index));
        scene.Run(() => client.PutAsync(Lost, User).AsTask());
        scene.Lose(Lost);

        scene.RunPromptly(async () =>
        {
            // The client sends these writes in one batch.
            var others = Enumerable.Range(0, 8).Select(n => client.PutAsync($"users/{n}", User).AsTask()).ToList();
            await AssertRefusedAsync(client.PutAsync(Lost, """{"name":"bob"}""").AsTask());
            await Task.WhenAll(others);

            await AssertRefusedAsync(
                client.Transaction().Then(KvOperation.Delete(KvRange.Prefix("users/"))).CommitAsync().AsTask());
            await client.PutAsync("users/later", User);
        });

        scene.AssertListedAsLost(Lost);
    }

    [Scenario]
    public void A_get_of_a_lost_key_fails_no_other_get_of_its_batch()
    {
        using var scene = new LostKeyScene();
        scene.Run(() => scene.Client.PutAsync(Lost, User).AsTask());
        scene.Lose(Lost);

        scene.RunPromptly(async () =>
        {
            var before = Enumerable.Range(0, 4).Select(n => scene.Client.GetAsync($"users/a{n}").AsTask()).ToList();
            var lost = scene.Client.GetAsync(Lost).AsTask();
            var after = Enumerable.Range(0, 4).Select(n => scene.Client.GetAsync($"users/z{n}").AsTask()).ToList();

            await AssertRefusedAsync(lost);
            Assert.All(await Task.WhenAll(before.Concat(after)), entry => Assert.Null(entry));
        });
    }

    [Scenario(IsLong = true)]
    public void A_build_that_waits_for_a_lost_key_logs_the_remedy_and_blocks_no_other_key()
    {
        using var scene = new LostKeyScene();
        scene.Run(() => scene.Client.PutAsync(Lost, User).AsTask());
        scene.Lose(Lost);

        scene.Run(() => scene.Client.Indexes.BeginCreateAsync(Index));
        scene.World.RunFor(TimeSpan.FromSeconds(15));

        scene.RunPromptly(() => scene.Client.PutAsync("users/other", User).AsTask());
        AssertNamesRemedy(
            scene.Log.Records.Last(record => record.Message.Contains("is delayed", StringComparison.Ordinal)).Message);
    }

    private static async Task AssertRefusedAsync(Task call)
    {
        var refusal = await Assert.ThrowsAnyAsync<KvException>(() => call);

        Assert.False(refusal.OutcomeUnknown);
        AssertNamesRemedy(refusal.Message);
    }

    private static void AssertNamesRemedy(string message)
    {
        Assert.Contains($"the key '{Lost}' cannot be read", message, StringComparison.Ordinal);
        Assert.Contains("kvctl replica accept-loss", message, StringComparison.Ordinal);
    }
}
