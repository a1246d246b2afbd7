using System.Text;

namespace KvStore.Cli.Tests;

/// <summary>Import accepts the output of export, and the round trip loses no data.</summary>
public sealed class ExchangeTests(SingleNode node) : IClassFixture<SingleNode>
{
    /// <summary>
    /// The output of <c>etcdctl get --prefix "" -w json</c> for two keys, one of which has an empty value and a lease.
    /// </summary>
    private const string EtcdAnswer = """
        {"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":4,"raft_term":2},"kvs":[{"key":"ZS8x","create_revision":2,"mod_revision":2,"version":1,"value":"b25l"},{"key":"ZS8y","create_revision":3,"mod_revision":4,"version":2,"lease":7587862094012345862}],"count":2}
        """;

    /// <summary>Each input stores <c>{"city":"Málaga"}</c> under the key <c>saved</c>.</summary>
    private static readonly (string Command, string Text)[] Inputs =
    [
        ("shell", "# A comment.\nput saved '{\"city\":\"Málaga\"}'\n"),
        ("txn", "# A comment.\nmissing(saved)\n\nput saved '{\"city\":\"Málaga\"}'\n"),
        ("update merge saved -", "{\n  \"city\":\"Málaga\"\n}\n"),
        ("import", "{\"key\":\"first\",\"value\":\"\"}\n" + """{"key":"saved","value":"{\"city\":\"Málaga\"}"}""" + "\n"),
        ("import", "{\n  \"key\": \"first\",\n  \"value\": \"\"\n}\n{\"key\": \"saved\",\n" + """ "value": "{\"city\":\"Málaga\"}" }"""),
        ("import", "[\n" + """{"key":"first","value":""}, {"key":"saved","value":"{\"city\":\"Málaga\"}"}""" + "\n]\n"),
    ];

    [Fact]
    public async Task What_was_exported_can_be_imported()
    {
        string[] lines = ["""{"key":"x/1","value":"\"a\"\tb"}""", """{"key":"x/2","value_base64":"/w=="}""",
            """{"key_base64":"eC//","value":""}"""];
        var import = await ImportAsync(string.Join('\n', lines));
        Assert.Equal((0, "3\n", ""), (import.ExitCode, import.Output, import.Error));
        Assert.Equal(string.Concat(lines.Select(line => line + "\n")), await ExportAsync("x/"));
        Assert.Equal(lines[0] + "\n", await ExportAsync("x/1"));
    }

    [Fact]
    public async Task Lines_go_to_the_keyspace_that_they_name()
    {
        const string Line = """{"keyspace":"etcd","key":"k/1","value":"1"}""" + "\n";
        await ImportAsync(Line);
        Assert.Equal(Line, await ExportAsync("k/", "--all-keyspaces"));
        Assert.Equal("""{"key":"k/1","value":"1"}""" + "\n", await ExportAsync("k/", "--keyspace", "etcd"));
        Assert.Equal("", await ExportAsync("k/"));
    }

    [Fact]
    public async Task The_last_line_of_a_key_counts()
    {
        await ImportAsync("""
            {"key":"twice","value":"1"}

            {"key":"twice","value":"2"}
            """);
        Assert.Equal("""{"key":"twice","value":"2"}""" + "\n", await ExportAsync("twice"));
    }

    [Fact]
    public async Task A_failed_put_is_named_and_no_later_batch_is_written()
    {
        var keys = Enumerable.Range(1, 9000).Select(line => line == 7 ? new string('k', 100_000) : $"batch/{line}");
        var run = await ImportAsync(string.Join('\n', keys.Select(key => $$"""{"key":"{{key}}","value":""}""")));
        Assert.Contains("4095 keys were written", run.Error, StringComparison.Ordinal);
        Assert.Contains("line 7: ", run.Error, StringComparison.Ordinal);
        Assert.Equal(4095, (await ExportAsync("batch/")).Count('\n'));
    }

    [Fact]
    public async Task The_answer_of_an_etcd_is_taken()
    {
        var import = await ImportAsync(EtcdAnswer + "\n" + EtcdAnswer);
        Assert.Equal((0, "1\n"), (import.ExitCode, import.Output));
        Assert.Contains("1 of the keys had a lease", import.Error, StringComparison.Ordinal);

        await CliRun.OfAsync(["import", "--leased-keys", "permanent"], node.Endpoint, EtcdAnswer);
        Assert.Equal("""{"key":"e/1","value":"one"}""" + "\n" + """{"key":"e/2","value":""}""" + "\n",
            await ExportAsync("e/"));
    }

    [Theory]
    [InlineData("{\n  \"header\": {},\n  \"kvs\": [\n    {\"key\": \"ZC8x\", \"value\": \"b25l\"}\n  ]\n}\n")]
    [InlineData("\uFEFF{ \"count\": 1,\r\n \"kvs\": [{\"key\": \"ZC8x\", \"value\": \"b25l\"}] }\r\n")]
    [InlineData("[\n\t{\n\t\t\"key\": \"d/1\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"b25l\"\n\t}\n]\n")]
    public async Task Pretty_printed_dumps_of_etcd_and_Consul_are_imported(string dump)
    {
        await CliRun.OfAsync(["del", "d/1"], node.Endpoint);
        var import = await ImportAsync(dump);
        Assert.Equal((0, "1\n", ""), (import.ExitCode, import.Output, import.Error));
        Assert.Equal("""{"key":"d/1","value":"one"}""" + "\n", await ExportAsync("d/"));
    }

    [Fact]
    public async Task The_entries_of_a_Consul_export_may_come_as_lines()
    {
        var import = await ImportAsync("""
            {"key":"app/colour","flags":0,"value":"Ymx1ZQ=="}
            {"key":"app/empty","flags":42,"value":null}
            """);
        Assert.Equal((0, "2\n"), (import.ExitCode, import.Output));
        Assert.Contains("1 of the keys had Consul flags", import.Error, StringComparison.Ordinal);
        Assert.Equal("""{"key":"app/colour","value":"blue"}""" + "\n" + """{"key":"app/empty","value":""}""" + "\n",
            await ExportAsync("app/"));
    }

    [Fact]
    public async Task The_entries_of_a_scan_may_come_as_lines()
    {
        await ImportAsync("""{"key":"scanned","value":"1","mod_revision":7,"version":2}""");
        Assert.Equal("""{"key":"scanned","value":"1"}""" + "\n", await ExportAsync("scanned"));
    }

    [Fact]
    public async Task The_JSON_of_get_is_imported_even_if_it_looks_like_base64()
    {
        await ImportAsync("""{"key":"gets","value":"true"}""");
        var printed = (await CliRun.OfAsync(["get", "gets", "-o", "json"], node.Endpoint)).Output;
        await CliRun.OfAsync(["del", "gets"], node.Endpoint);
        Assert.Equal("", (await ImportAsync(printed.ReplaceLineEndings(""))).Error);
        Assert.Equal("""{"key":"gets","value":"true"}""" + "\n", await ExportAsync("gets"));
    }

    [Theory]
    [InlineData("w/1", """{"range":1,"revision":3,"event":"put","key":"w/1","value":"1","create_revision":2,"""
        + """ "version":2,"previous_value":"0","previous_mod_revision":2,"resume":"token"}""")]
    [InlineData("w/2", """{"key":"w/2","create_revision":2,"mod_revision":2,"version":1,"value":"1"}""")]
    [InlineData("w/3", """[{"key":"w/3","flags":0,"value":"MQ==","namespace":"default","partition":"default"}]""")]
    public async Task Watch_events_decoded_etcd_entries_and_Consul_Enterprise_exports_are_imported(string key,
        string input)
    {
        Assert.Equal("", (await ImportAsync(input)).Error);
        Assert.Equal($$"""{"key":"{{key}}","value":"1"}""" + "\n", await ExportAsync(key));
    }

    [Theory]
    [InlineData("""{"key":"b","flags":0,"value":"true"}""", "line 2: the value is not the base64 of a text")]
    [InlineData("""{"key":"b","event":"delete","value":"1"}""", "line 2: only the event 'put' can be imported")]
    [InlineData("""{"key":"b","value":"1","ttl":5}""", "line 2: unknown field 'ttl'")]
    [InlineData("""{"key":"b","value":"1","expires":"2030-01-01T00:00:00"}""", "line 2: expires is not a time")]
    [InlineData("""{"index":"i","prefix":"b/","fields":[{"type":"7"}]}""", "line 2: '7' is not a type")]
    [InlineData("""{"index":"i","prefix":"b/","fields":[],"unique":1}""", "line 2: unique is neither true nor")]
    [InlineData("""{"index":"i","prefix":"b/","fields":[]}""", "line 2: the index 'i' was not created", 2)]
    [InlineData("""{"key":"b","value":"1","value":"2"}""", "line 2: the field 'value' appears twice")]
    [InlineData("""{"key":"b","value":"1","value_base64":"Mg=="}""", "line 2: the object has both value and")]
    [InlineData("""{"key":"Yg==","create_revision":2,"value":"MQ=="}""", "'create_revision' suggests an entry")]
    [InlineData("""{"key":"b","flags":0,"value":"MQ==","ttl_ms":5}""", "line 2: unknown field 'ttl_ms'")]
    [InlineData("""{"key":"b","flags":"0","value":"MQ=="}""", "line 2: flags is not a non-negative integer")]
    [InlineData("""[{"key":"b","flags":0,"value":"","x":1}]""", "item 1 of the array: unknown field 'x'")]
    [InlineData("""{"header":{},"kvs":[{"key":"Yg==","Value":""}]}""", "key 1 of the etcd dump: unknown field 'Value'")]
    [InlineData("""{"header":{},"events":[]}""", "unknown field 'events'")]
    [InlineData("""{"header":{},"kvs":["Yg=="]}""", "expected a JSON object")]
    [InlineData("""{"header":{},"kvs":{"key":"Yg=="}}""", "kvs is not an array")]
    [InlineData("""{"header":{},"kvs":[{"key":"Yg=="}],"more":true,"count":9}""", "the etcd dump is incomplete")]
    [InlineData("""[{"key":"b","flags":0,"value":""},{"key":"c","value":"text"}]""", "item 2 of the array: flags is missing")]
    [InlineData("""[{"key":"b","value":""},{"key":"c","flags":0,"value":""}]""", "item 2 of the array: unknown field 'flags'")]
    [InlineData("{\n  \"key\": \"b\",\n", "line 2: the JSON is invalid or truncated")]
    [InlineData("""{"key":"b","value":"1\""", "line 2: the JSON is invalid or truncated")]
    [InlineData("""["b"]""", "line 2: expected a JSON object")]
    [InlineData("""{"value":"1"}""", "line 2: the object has neither key nor key_base64")]
    [InlineData("""{"key":"b","value":null}""", "line 2: value is null")]
    [InlineData("""{"key":"b","value_base64":"?"}""", "line 2: value_base64 is not base64")]
    [InlineData("""{"key":"b","value":"\ud800"}""", "line 2: the text contains half of a surrogate pair")]
    [InlineData("""{"key":"","value":"1"}""", "line 2: ", 2)]
    [InlineData("""{"keyspace":"none","key":"b","value":"1"}""", "line 2: ", 3)]
    [InlineData("""{"header":{},"kvs":[{"key":"Yg=="},{"key":"?"}]}""", "line 2: key 2 of the etcd dump: key is no")]
    [InlineData("""{"header":{},"kvs":[{"key":"Yg==""", "line 2: key 1 of the etcd dump: the JSON is invalid")]
    public async Task A_bad_line_is_named_and_those_before_it_are_written(string line, string message, int code = 1)
    {
        await CliRun.OfAsync(["del", "--all"], node.Endpoint);
        var run = await ImportAsync("""{"key":"a","value":"1"}""" + "\n" + line);
        Assert.Equal(code, run.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.StartsWith("""{"key":"a","value":"1"}""" + "\n", await ExportAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Input_may_come_in_pieces_and_lines_may_be_long()
    {
        var value = new string('v', 200_000);
        var text =
            string.Concat(Enumerable.Range(0, 3).Select(i => $$"""{"key":"long/{{i}}","value":"{{value}}"}""" + "\n"));
        Assert.Equal("3\n", (await ImportAsync(text)).Output);
        Assert.Equal(text, await ExportAsync("long/"));
        var etcd = EtcdAnswer.Replace("b25l", Convert.ToBase64String(Encoding.ASCII.GetBytes(value)),
            StringComparison.Ordinal);
        Assert.Equal("1\n", (await ImportAsync(etcd)).Output);
        Assert.StartsWith($$"""{"key":"e/1","value":"{{value}}"}""", await ExportAsync("e/"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [InlineData("utf-32")]
    public async Task An_import_is_decoded_as_its_byte_order_mark_declares(string name)
    {
        var line = $$"""{"key":"{{name}}/1","value":"{{new string('é', 100_000)}}"}""";
        var bytes = Encoding.GetEncoding(name).GetBytes($"\uFEFF{line}\r\n");
        var import = await CliRun.OfBytesAsync(["import"], node.Endpoint, bytes);
        Assert.Equal((0, "1\n", ""), (import.ExitCode, import.Output, import.Error));
        Assert.Equal(line + "\n", await ExportAsync($"{name}/"));
    }

    [Theory]
    [InlineData("utf-8", "", "\n")]
    [InlineData("utf-8", "", "\r")]
    [InlineData("utf-8", "\uFEFF", "\r\n")]
    [InlineData("utf-16", "\uFEFF", "\r\n")]
    [InlineData("utf-16BE", "\uFEFF", "\r")]
    [InlineData("utf-32", "\uFEFF", "\n")]
    public async Task Every_command_reads_every_variant_of_a_text(string encoding, string mark, string lineEnd)
    {
        foreach (var (command, text) in Inputs)
        {
            await CliRun.OfAsync(["del", "saved"], node.Endpoint);
            await RunAsync(command, text);
            Assert.Equal((command, "{\"city\":\"Málaga\"}\n"), (command, await GetAsync()));
        }
        await RunAsync("update patch saved -", "[\n{\"op\":\"replace\",\"path\":\"/city\",\"value\":\"Köln\"}\n]\n");
        Assert.Equal("{\"city\":\"Köln\"}\n", await GetAsync());

        async Task RunAsync(string command, string text)
        {
            var bytes = Encoding.GetEncoding(encoding).GetBytes(mark + text.ReplaceLineEndings(lineEnd));
            var run = await CliRun.OfBytesAsync(command.Split(' '), node.Endpoint, bytes);
            Assert.Equal((command, 0, ""), (command, run.ExitCode, run.Error));
        }

        async Task<string> GetAsync() => (await CliRun.OfAsync(["get", "saved"], node.Endpoint)).Output;
    }

    [Fact]
    public async Task Every_command_explains_UTF16_without_a_byte_order_mark()
    {
        foreach (var (command, text) in Inputs)
        {
            var run = await CliRun.OfBytesAsync(command.Split(' '), node.Endpoint, Encoding.Unicode.GetBytes(text));
            Assert.NotEqual(0, run.ExitCode);
            Assert.Contains("UTF-16 without a byte order mark", run.Error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_line_end_may_be_split_between_two_reads()
    {
        var (input, buffer, text) = (new TextInput(new MemoryStream("a\r\rb\r\nc\n"u8.ToArray())), new byte[1], "");
        while (await input.ReadAsync(buffer, default) > 0) text += (char)buffer[0];
        Assert.Equal("a\n\nb\nc\n", text);
    }

    [Theory]
    [InlineData("txn", "\nput quoted 'a\r1'\n", "a\r1")]
    [InlineData("shell", "put quoted 'b\r1'\n", "b\r1")]
    [InlineData("shell", "# A lone \" or ' mark.\rput quoted it's\rput quoted \"c\\\"\r1\"\r", "c\"\r1")]
    [InlineData("txn", "value(quoted)='a '\r\r\rput quoted d\r", "d")]
    [InlineData("shell", "put quoted f('a\rput (a='b 1\rput quoted e\r", "e")]
    public async Task A_carriage_return_in_a_quoted_value_is_data(string command, string script, string value)
    {
        await CliRun.OfBytesAsync([command], node.Endpoint, Encoding.UTF8.GetBytes(script));
        Assert.Equal(value + "\n", (await CliRun.OfAsync(["get", "quoted"], node.Endpoint)).Output);
    }

    [Theory]
    [InlineData("txn")]
    [InlineData("shell")]
    public async Task A_comment_does_not_hide_commands_in_a_script_with_mixed_line_ends(string command)
    {
        var run = await CliRun.OfBytesAsync([command], node.Endpoint, "\n# A comment.\rput hidden 1\n"u8.ToArray());
        Assert.Equal((int)ExitCode.Usage, run.ExitCode);
        Assert.Contains("mixed line ends", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_JSON_of_a_scan_is_imported()
    {
        await ImportAsync("""{"key":"listed/1","value":"true"}""" + "\n" + """{"key":"listed/2","value_base64":"/w=="}""");
        var (before, scan) =
            (await ExportAsync("listed/"), await CliRun.OfAsync(["scan", "listed/", "-o", "json"], node.Endpoint));
        await CliRun.OfAsync(["del", "--prefix", "listed/"], node.Endpoint);
        Assert.Equal("2\n", (await ImportAsync(scan.Output)).Output);
        Assert.Equal(before, await ExportAsync("listed/"));
    }

    [Fact]
    public async Task A_watch_of_several_ranges_from_a_revision_names_the_options_of_kvctl()
    {
        var run = await CliRun.OfAsync(["watch", "--prefix", "", "--from-revision", "1"], node.Endpoint);
        Assert.Equal(2, run.ExitCode);
        Assert.Matches("--from-revision: .* Use --resume ", run.Error);
    }

    [Fact]
    public async Task An_export_with_the_characters_that_mark_invalid_bytes_is_imported()
    {
        await ImportAsync("""{"key":"marks/1","value":"\uFFFF\uFFFD"}""");

        Assert.Equal("1\n", (await ImportAsync(await ExportAsync("marks/"))).Output);
        Assert.Equal("\uFFFF\uFFFD\n", (await CliRun.OfAsync(["get", "marks/1"], node.Endpoint)).Output);
    }

    [Fact]
    public async Task An_import_that_contradicts_its_byte_order_mark_is_refused()
    {
        var import = await CliRun.OfBytesAsync(["import"], node.Endpoint, [0xFF, 0xFE, (byte)'{', 0, 0, 0xDC]);
        Assert.Equal(1, import.ExitCode);
        Assert.Contains("line 1 is not valid UTF-16", import.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_export_file_is_private_complete_and_never_overwritten()
    {
        const string Line = """{"key":"f/1","value":"1"}""" + "\n";
        await ImportAsync(Line);
        var file = new FileInfo(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()));
        string[] export = ["export", "f/", "--file", file.FullName];
        try
        {
            Assert.NotEqual(0, (await CliRun.OfAsync([.. export, "--keyspace", "none"], node.Endpoint)).ExitCode);
            Assert.Equal("", await ExportAsync(export[1..]));
            Assert.Equal(1, (await CliRun.OfAsync(export, node.Endpoint)).ExitCode);
            Assert.Equal(Line, await File.ReadAllTextAsync(file.FullName));
            if (!OperatingSystem.IsWindows())
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, file.UnixFileMode);
        }
        finally
        {
            file.Delete();
        }
    }

    private Task<CliRun> ImportAsync(string text) =>
        CliRun.OfAsync(["import", "--timeout", "60s"], node.Endpoint, text);

    private async Task<string> ExportAsync(params string[] arguments)
    {
        var run = await CliRun.OfAsync(["export", .. arguments], node.Endpoint);
        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        return run.Output;
    }
}
