using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Backup.Files;

namespace KvStore.Cli.Tests;

/// <summary>
/// The fast parser for the lines of a backup must either return the same entry as the JSON reader, or decline the line
/// so that the JSON reader parses it.
/// </summary>
public sealed class PlainEntryLineTests
{
    [Fact]
    public void Escape_sequences_are_decoded_at_every_position()
    {
        var random = new Random(1);
        for (var i = 0; i < 2000; i++)
        {
            var (key, value, version) = (Text(), Text(), (ulong)random.NextInt64() >> random.Next(64));
            var line = Encoding.UTF8.GetBytes(
                $$"""{"key":"{{Escape(key)}}","value":"{{Escape(value)}}","version":{{version}}}""");

            Assert.Equal(new BackupEntry("k", key, value, null, version), PlainEntryLine.TryRead(line, "k"));
            Assert.Null(PlainEntryLine.TryRead(line.AsSpan(0, random.Next(line.Length)), "k"));
        }

        string Text() => new(random.GetItems<char>("abcdefghijklmnopqrstu/é{},:\"\\\n\r\t", random.Next(70)));

        static JsonEncodedText Escape(string text) =>
            JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
    }

    [Theory]
    [InlineData("""{"key":"a","value":"\u0000","version":1}""")]
    [InlineData("""{"key":"a","value_base64":"/w==","version":1}""")]
    [InlineData("""{"key":"a","value":"b","version":1,"lease":"8"}""")]
    [InlineData("""{"key":"a","value":"b","version":18446744073709551616}""")]
    [InlineData("""{"key":"a","value":"b"}""")]
    public void Other_lines_are_left_to_the_JSON_reader(string line) =>
        Assert.Null(PlainEntryLine.TryRead(Encoding.UTF8.GetBytes(line), "k"));
}
