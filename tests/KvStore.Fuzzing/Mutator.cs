using System.Text;
using System.Text.Json;
using KvStore.Tests;

namespace KvStore.Fuzzing;

/// <summary>
/// Derives new inputs from known ones. It changes bytes, and also whole JSON values, because few changes of bytes leave
/// JSON valid.
/// </summary>
internal sealed class Mutator(Random random, string[] words)
{
    private const int Batch = 8;

    private static readonly string[] JsonValues =
    [
        "null", "true", "false", "0", "-0", "-1", "1.5", "1e3", "1e400", "2147483648", "253402300800",
        "9223372036854775807", "-9223372036854775808", "18446744073709551615", "\"\"", "\"1\"", "\"\\u0000\"",
        "\"\\ud800\"", "\"\\ud83d\\ude00\"", "\"é\"", "[]", "[null]", "{}", "{\"a\":null}",
    ];

    private readonly byte[][] _words = [.. JsonValues.Concat(words).Select(Encoding.UTF8.GetBytes)];

    /// <param name="donor">Another input, of which some mutations insert a part.</param>
    public IEnumerable<byte[]> Mutate(byte[] input, byte[] donor)
    {
        var start = random.Next(donor.Length);
        byte[][] tokens = [Pick(_words), Pick(_words), donor[start..random.Next(start, donor.Length + 1)]];
        foreach (var each in new Mutations(input) { Seed = random.Next(), Count = Batch, Tokens = tokens }.Inputs())
            yield return each;

        var (own, others) = (JsonValuesIn(input), JsonValuesIn(donor));
        for (var i = 0; i < Batch && own.Count > 0; i++)
        {
            var place = Pick(own);
            var value = others.Count > 0 && random.Next(2) == 0 ? donor[Pick(others)] : Pick(_words);
            byte[] replacement = random.Next(8) switch
            {
                0 => [.. input[place], (byte)',', .. value],
                1 => [.. input[place], (byte)',', .. Pick(_words), (byte)':', .. value],
                2 => [(byte)'[', .. input[place], (byte)']'],
                _ => value,
            };
            yield return [.. input[..place.Start], .. replacement, .. input[place.End..]];
        }
    }

    private T Pick<T>(IReadOnlyList<T> items) => items[random.Next(items.Count)];

    /// <summary>Returns the places of the values and member names that precede the first syntax error.</summary>
    private static List<Range> JsonValuesIn(byte[] input)
    {
        var (places, open) = (new List<Range>(), new Stack<int>());
        var reader = new Utf8JsonReader(input, new JsonReaderOptions { AllowMultipleValues = true, MaxDepth = 256 });
        try
        {
            while (reader.Read())
            {
                var (start, end) = ((int)reader.TokenStartIndex, (int)reader.BytesConsumed);
                if (reader.TokenType is JsonTokenType.StartArray or JsonTokenType.StartObject) open.Push(start);
                else if (reader.TokenType is JsonTokenType.EndArray or JsonTokenType.EndObject)
                    places.Add(open.Pop()..end);
                else places.Add(start..(reader.TokenType == JsonTokenType.PropertyName ? end - 1 : end));
            }
            return places;
        }
        catch (JsonException)
        {
            return places;
        }
    }
}
