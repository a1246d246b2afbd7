using System.Collections;
using System.Text;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Configuration;

public sealed class ConfigurationFileTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [InlineData("utf-32")]
    public void A_byte_order_mark_selects_the_encoding(string encoding)
    {
        File.WriteAllText(_file, "// A comment\r\n{ \"Zone\": \"zürich\", }\r\n", Encoding.GetEncoding(encoding));
        Assert.Equal("zürich", Read().Zone);
    }

    [Fact]
    public void An_unusable_file_is_refused_with_the_cause()
    {
        AssertRefused("""{ "Zone": "\ud800" }"""u8, "a string contains an unpaired surrogate escape");
        AssertRefused("""{ "\ud800": 1 }"""u8, "a string contains an unpaired surrogate escape");
        AssertRefused("[]"u8, "expected a JSON object");
        AssertRefused(Encoding.Latin1.GetBytes("""{ "Zone": "zürich" }"""), "line 1 is not valid UTF-8");
        AssertRefused(Encoding.Unicode.GetBytes("{}"), "UTF-16 without a byte order mark");
        AssertRefused(Encoding.UTF8.GetBytes("{}" + new string(' ', 1 << 20)), "larger than the limit of 1 MiB");
    }

    private void AssertRefused(ReadOnlySpan<byte> content, string cause)
    {
        File.WriteAllBytes(_file, content);
        var message = Assert.Throws<ConfigurationException>(Read).Message;
        Assert.StartsWith($"{_file}: (file): ", message, StringComparison.Ordinal);
        Assert.Contains(cause, message, StringComparison.Ordinal);
    }

    private KvStoreServerOptions Read() => KvStoreServerOptionsReader.Read(["--config", _file], new Hashtable());
}
