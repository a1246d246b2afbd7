using System.Text.Json;

namespace KvStore.Client.Tests.RealServer;

/// <summary>An edit in place must have the same result whether or not the type declares the price.</summary>
public sealed class GeneratedEditTests(SingleNode node) : SharedNode(node)
{
    private const string Key = "order";

    [Fact]
    public async Task Objects_keep_their_undeclared_fields()
    {
        for (var seed = 0; seed < 40; seed++)
        {
            // Many lines differ only in their price.
            var lines = Enumerable.Range(0, 8).Select(at => new PricedLine(at) { Number = at % 3 }).ToList();
            List<PricedLine>[] lists = [lines[..4], lines[4..]];
            await Client.PutAsync(Key, JsonOf(lists));

            await Client.EditAsync<List<Line>[]>(Key, stored => EditInPlace(stored, seed));

            Assert.Equal((seed, JsonOf(EditInPlace(lists, seed))), (seed, await Client.GetStringAsync(Key)));
        }
    }

    private static string JsonOf(List<PricedLine>[] lists) => JsonSerializer.Serialize(
        lists.Select(lines => lines.Select(line => new { line.Number, line.Count, line.Price })),
        JsonSerializerOptions.Web);

    private static List<T>[] EditInPlace<T>(List<T>[] lists, int seed) where T : Line
    {
        var random = new Random(seed);
        for (var step = 0; step < 3; step++)
        {
            var lines = lists[random.Next(lists.Length)];
            var line = lines[random.Next(lines.Count)];

            Action[] edits =
            [
                () => line.Count = random.Next(2),
                () => lines.ForEach(each => each.Number = lines.IndexOf(each)),
                () => lines.Remove(line),
                () =>
                {
                    lines.Remove(line);
                    lists[random.Next(lists.Length)].Add(line);
                },
                lines.Reverse,
            ];
            edits[random.Next(edits.Length)]();
        }

        return lists;
    }

    private class Line
    {
        public int Number { get; set; }

        public int Count { get; set; }
    }

    private sealed class PricedLine(int price) : Line
    {
        public int Price => price;
    }
}
