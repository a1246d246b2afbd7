using System.IO.Compression;
using System.Text;
using KvStore.Cli.Exchange;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Tests;

/// <summary>kvctl import of JSON records and CSV.</summary>
public sealed class RecordImportTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const string Users = """
        u/007	{"id":"007","name":"Zoë"}
        u/8	{"id":"8","name":"Bob, \"B\""}

        """;

    [Theory]
    [InlineData("id,name\n007,Zoë\n8,\"Bob, \"\"B\"\"\"\n")]
    [InlineData("id;name\r\n007;Zoë\r\n8;\"Bob, \"\"B\"\"\"")]
    [InlineData("id\tname\r007\tZoë\r8\tBob, \"B\"\r")]
    [InlineData("id|name\n007|Zoë\n8|Bob, \"B\"\n")]
    [InlineData("\"id\",\"name\"\n\"007\",\"Zoë\"\n\"8\",\"Bob, \"\"B\"\"\"\n")]
    [InlineData("id, name\n007, Zoë\n8, \"Bob, \"\"B\"\"\"\n")]
    [InlineData("\n\nid;name;\n\n007;Zoë;\n;;\n8;Bob, \"B\"\n  \n")]
    [InlineData("sep=;\n[Users] with 5\" disks, as of today;\n;\nid;name\n007;Zoë\n8;Bob, \"B\"\n")]
    [InlineData("[Users]\nid;name\n007;Zoë\n\uFEFFid;name\n8;Bob, \"B\"\n")]
    [InlineData("id;name\n007;Zoë\n\uFEFF\"id\";\"name\"\n8;Bob, \"B\"\n")]
    [InlineData("# Sent by;me\nAccount:;A\nUsers; by id\nPerson;;\nid;name;\n007;Zoë;\n8;Bob, \"B\";\n")]
    [InlineData("Exported;2026-03-01\n\nid;name\n007;Zoë\n8;Bob, \"B\"\n")]
    [InlineData("id;name\n--;----\n007;Zoë\n8;Bob, \"B\"\n\n(2 rows affected)\n")]
    [InlineData("| id  | name |\n|:----|------|\n| 007 | Zoë |\n| 8   | Bob, \"B\" |\n")]
    [InlineData("{\"id\":\"007\",\"name\":\"Zo\\u00eb\"}\n\n{\"id\":\"8\",\"name\":\"Bob, \\\"B\\\"\"}")]
    [InlineData("[\n {\"id\": \"007\",\n  \"name\": \"Zoë\"},\n {\"id\": \"8\", \"name\": \"Bob, \\\"B\\\"\"}\n]\n")]
    public async Task Every_layout_and_encoding_gives_the_same_records(string text)
    {
        foreach (var bytes in (byte[][])[Encoding.UTF8.GetBytes(text), Encoding.UTF8.GetBytes($"\uFEFF{text}"),
            Encoding.Unicode.GetBytes($"\uFEFF{text}"), Gzip(Encoding.BigEndianUnicode.GetBytes($"\uFEFF{text}"))])
        {
            var run = await ImportAsync(bytes, "--key u/{id}");
            Assert.True(run is { ExitCode: 0, Output: "2\n" }, run.Error);
            Assert.Equal(Users, await ScanAsync());
        }
    }

    [Theory]
    [InlineData("""{"key":"u/1","value": {"name": "Ada", "n": 1.10}}""", "", "u/1", """{"name":"Ada","n":1.10}""")]
    [InlineData("""{"key":"u/1","value":12345678901234567890123}""", "", "u/1", "12345678901234567890123")]
    [InlineData("""{"header":1,"count":1e400}""", "--key {{{header}}}", "{1}", """{"header":1,"count":1e400}""")]
    [InlineData("{\"a\":{\"b\":7}\n,\"c.d\":true}", "--key {a.b}/{c.d}", "7/true", """{"a":{"b":7},"c.d":true}""")]
    [InlineData("id,n,x\n+007,-.10,123456789012345678901234567890.10\n",
        "--key {id} --type id:integer --type n:number --type x:number",
        "7", """{"id":7,"n":-0.10,"x":123456789012345678901234567890.10}""")]
    [InlineData("id;n;b\n1;19,90;\n", "--key {id} --type n:number --type b:boolean --decimal-comma",
        "1", """{"id":"1","n":19.90,"b":null}""")]
    [InlineData("id~a\n1~\"x\r\ny\"\n", "--key {id} --delimiter ~", "1", """{"id":"1","a":"x\r\ny"}""")]
    [InlineData("id\ta\tb\n1\t27\" monitor\t\"x\ty\"\n", "--key {id}",
        "1", """{"id":"1","a":"27\" monitor","b":"x\ty"}""")]
    [InlineData("id,a,b\n1,5\" disk,a\"\"b\"\n", "--key {id}", "1", """{"id":"1","a":"5\" disk","b":"a\"\"b\""}""")]
    [InlineData("id\ta\tb\n1\t\"Al\" Y\tC:\\new\n", "--key {id} --escape none",
        "1", """{"id":"1","a":"\"Al\" Y","b":"C:\\new"}""")]
    [InlineData("id\ta\n1\tC:\\new\n", "--key {id} --escape quotes", "1", """{"id":"1","a":"C:\\new"}""")]
    [InlineData("id,a\n1,C:\\new\n", "--key {id}", "1", """{"id":"1","a":"C:\\new"}""")]
    [InlineData("id\ta\n1\t\\\\nas\\share\n", "--key {id}", "1", """{"id":"1","a":"\\\\nas\\share"}""")]
    [InlineData("Number,Label\nid,a\n1,x\n", "--key {id} --header-line 2", "1", """{"id":"1","a":"x"}""")]
    [InlineData("a,b\n\"===\",\"---\"\n", "--key {a}", "===", """{"a":"===","b":"---"}""")]
    // The case of a name matters only if it decides between columns or rows.
    [InlineData("ID,Age\n1,2\n", "--key {id} --type age:integer", "1", """{"ID":"1","Age":2}""")]
    [InlineData("ID,id\n1,2\n", "--key {id}", "2", """{"ID":"1","id":"2"}""")]
    [InlineData("{\"User\":{\"ID\":1}}", "--key {user.id}", "1", """{"User":{"ID":1}}""")]
    [InlineData(",id,,a\n,1,,x\n", "--key {id}", "1", """{"id":"1","a":"x"}""")]
    // The text format of psql's \copy.
    [InlineData("id\ta\tb\tc\td\te\n1\tC:\\\\new\ttwo\\nlines\\t\t\\N\t\\\\N\t\"x\n", "--key {id} --escape backslash",
        "1", """{"id":"1","a":"C:\\new","b":"two\nlines\t","c":null,"d":"\\N","e":"\"x"}""")]
    [InlineData("id|a|b\n1|\\|x\\||y\\\\\n\\.\n", "--key {id} --escape backslash",
        "1", """{"id":"1","a":"|x|","b":"y\\"}""")]
    // The output of psql's \copy for NULL, an empty string, a Boolean, a timestamptz and jsonb.
    [InlineData("id,a,b,c,d,e\n1,,\"\",t,2026-03-01 12:00:00.123456+01,\"{\"\"n\"\": [1.50]}\"\n",
        "--key {id} --null  --type c:boolean --type d:time --type e:json",
        "1", """{"id":"1","a":null,"b":"","c":true,"d":"2026-03-01T12:00:00.123456+01:00","e":{"n":[1.50]}}""")]
    [InlineData("""{"_id":{"$oid":"65f0"},"at":{"$date":"2026-03-01T12:00:00Z"},"n":[{"$numberDecimal":"19.90"}]}""",
        "--key u/{_id} --extended-json", "u/65f0", """{"_id":"65f0","at":"2026-03-01T12:00:00Z","n":[19.90]}""")]
    [InlineData("""[{"_id":{"$numberLong":"9007199254740993"},"at":{"$date":{"$numberLong":"-1000"}},"""
        + """ "u":{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}},"x":{"$numberDouble":"NaN"}}]""",
        "--key {_id} --extended-json", "9007199254740993", """{"_id":9007199254740993,"at":"1969-12-31T23:59:59Z","""
        + "\"u\":\"00112233-4455-6677-8899-aabbccddeeff\",\"x\":{\"$numberDouble\":\"NaN\"}}")]
    public async Task A_record_is_stored_without_rounding(string text, string options, string key, string value)
    {
        var run = await ImportAsync(text, options);
        Assert.Equal((0, "1\n", ""), (run.ExitCode, run.Output, run.Error));
        Assert.Equal($"{key}\t{value}\n", await ScanAsync());
    }

    [Theory]
    [InlineData("Newsletter subscribers\nemail\nada@example.com\n", "email", "ada@example.com")]
    [InlineData("list\nemail\nada@example.com\n", "email", "ada@example.com")]
    [InlineData("stock\nSKU\nA-100\n", "SKU", "A-100")]
    [InlineData("staff\nname\nAda\n", "name", "Ada")]
    [InlineData("Staff\nName\nAda\n", "Name", "Ada")]
    [InlineData("tags\ntag\nred\n", "tag", "red")]
    [InlineData("Author,Bob\nName\nAda\n", "Name", "Ada")]
    [InlineData("Exported,2026-03-01\nName,City\nAda,Paris\n", "Name", "Ada")]
    [InlineData("Person,Required\nName,Age\n----,---\nAda,36\n", "Name", "Ada")]
    public async Task A_title_with_the_shape_of_a_header_is_skipped(string text, string column, string key)
    {
        var run = await ImportAsync(text, $"--key {{{column}}}");

        Assert.Equal((0, "1\n"), (run.ExitCode, run.Output));
        Assert.Contains("the header is in line 2", run.Error, StringComparison.Ordinal);
        Assert.StartsWith($"{key}\t", await ScanAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("id,name\n1,Ada\n", "", "To import CSV, specify the key")]
    [InlineData("""{"id":1}""", "", "line 1: the object has neither key nor key_base64. To store whole objects")]
    [InlineData("Users\nID;Name\n1;Ada\n", "--key {nr}", "which are 'nr'. Line 2 has 'ID', 'Name'.")]
    [InlineData("id,a,a\n", "--key {id}", "line 1: the header has the column 'a' twice")]
    [InlineData("id,a\n", "--key {id} --type b:json", "no column 'b' for --type; it has 'id', 'a'")]
    [InlineData("id,\n1,x\n", "--key {id}", "line 2: column 2 has a value, but no name")]
    [InlineData("Title\n\nid,a\n1,\"x\ny\"\n\n2,x,y\n", "--key {id}",
        "line 7: the row has 3 cells, but the header has 2")]
    [InlineData("id,a\r\n1,\"x\r\ny\"\r\nThe end\r\n", "--key {id}",
        "line 4: the row has 1 cell, but the header has 2")]
    [InlineData("id\ta\n1\t\"Al\" Y\n", "--key {id}", "If all quotes are text, specify --escape none")]
    [InlineData("id\ta\n1\tC:\\dir\n", "--key {id} --escape backslash", "line 2: a backslash starts none of")]
    [InlineData("id\ta\n1\tx\\\n", "--key {id} --escape backslash", "line 2: a backslash starts none of")]
    [InlineData("field,kind\nname,text\nid,number\nage,number\n", "--key {id}",
        "line 3 has the columns of --key, but may be a record of the table that starts in line 1 with 'field', 'kind'")]
    [InlineData("Title\n\n,field,kind\n0,id,\n1,age,\n", "--key {id}", "specify --header-line 4 if")]
    [InlineData("field,kind\n\nid,number\n\nage,number\n", "--key {id}", "may be a record of the table")]
    [InlineData("field, kind\nid,number\n", "--key {id}", "may be a record of the table")]
    [InlineData("# field,kind\nid,number\n", "--key {id}", "may be a record of the table")]
    [InlineData("1,en\n2,id\n3,de\n", "--key {id}", "may be a record of the table")]
    [InlineData("language\nid\nde\n", "--key {id}", "may be a record of the table")]
    [InlineData("Language code\nid\nde\n", "--key {id}", "may be a record of the table")]
    [InlineData("Country\nDE\nID\n", "--key {ID}", "may be a record of the table")]
    [InlineData("field\nid\nname\n", "--key {id}", "may be a record of the table")]
    [InlineData("Column,Type\nid,int\nname,varchar(20)\n", "--key {id}", "may be a record of the table")]
    [InlineData("name,document\nAda,id\nBob,Passport\n", "--key {id}", "may be a record of the table")]
    [InlineData("setting,value\nhost,db1\nname,shop\nport,5432\n", "--key {name}", "may be a record of the table")]
    [InlineData("table;columns\nusers;name,id\nitems;price,n\n", "--key {id}", "may be a record of the table")]
    [InlineData("a,b\nid,x\n", "--key {id} --header-line 1", "Line 1 has 'a', 'b'. Correct --key")]
    [InlineData("id,a\n1,x\na,id\ny,2\n", "--key {id}", "line 3: the row repeats the header with its columns in")]
    [InlineData(",id,column1\n0,1,x\n", "--key {id}", "line 2: column 1 has a value, but no name")]
    [InlineData("ID,Id\n1,2\n", "--key {id}", "no header with the columns of --key")]
    [InlineData("{\"ID\":1,\"Id\":2}", "--key {id}", "the record has no field 'id'")]
    [InlineData("code,name\nDE,German\nID,Indonesian\nFR,French\n", "--key {id}", "may be a record")]
    [InlineData("", "--encoding klingon", "--encoding 'klingon' is not a known encoding", 2)]
    [InlineData("", "--key {id} --header-line 0", "it must be at least 1", 2)]
    [InlineData("id\né\n", "--key {id} --encoding ascii", "line 2 is not valid US-ASCII")]
    [InlineData("id,a\n1,\"open\n2,b\n", "--key {id}", "line 2: a quote is misplaced or not closed")]
    [InlineData("id,a\n1,\"a\\\"b\\\"c\"\n", "--key {id}", "line 2: a quote is misplaced or not closed")]
    [InlineData("id\ta\n7\tC:\\\\new\n", "--key {id}", "repeat the import with --escape backslash")]
    [InlineData("id\ta\n7\ttwo\\nlines\n", "--key {id}", "repeat the import with --escape backslash")]
    [InlineData("id,a\n7,\\N\n", "--key {id}", "repeat the import with --escape backslash")]
    [InlineData("id\nx\n", "--key u/{id:integer}", "line 2: the field 'id' is 'x', which does not have the type")]
    [InlineData("", "--key u/{a:text}/{b:text}", "is not a tuple key", 2)]
    [InlineData("", "--key u{a:text}", "is not a tuple key", 2)]
    [InlineData("id,a\n,Total\n", "--key {id}", "line 2: the record has no key, because its field 'id' is empty")]
    [InlineData("id;a\n1;1,5\n", "--key {id} --type a:number", "line 2: column 'a' has '1,5', which is not a number")]
    [InlineData("id;a\n1;1.500\n", "--key {id} --type a:number --decimal-comma", "without thousands separators")]
    [InlineData("id,a\n1,1.2E+15\n", "--key {id} --type a:integer", "which is not an integer")]
    [InlineData("id,a\n1,2026-03-01 12:00\n", "--key {id} --type a:time", "not a time with an offset")]
    [InlineData("id,a\n1,2026-02-30 12:00Z\n", "--key {id} --type a:time", "not a time with an offset")]
    [InlineData("id,a\n1,maybe\n", "--key {id} --type a:boolean", "which is not true, false")]
    [InlineData("id,a\n1,{a}\n", "--key {id} --type a:json", "which is not valid JSON")]
    [InlineData("""{"users":[]}""", "--key {id}", "line 1: the record has no field 'id' for --key; it has 'users'")]
    [InlineData("""{"_id":{"$oid":"1"}}""", "--key {_id}", "specify --extended-json")]
    [InlineData("""{"id":1,}""", "--key {id}", "trailing comma")]
    [InlineData("""{"id":1,"a":"\ud800"}""", "--key {id}", "line 1: the text contains half of a surrogate pair")]
    [InlineData("PK\u0003\u0004", "--key {id}", "it is a spreadsheet or a ZIP archive")]
    [InlineData("", "--key u/", "'u/' is neither a template", 2)]
    [InlineData("", "--key u/{id", "has a '{' that does not enclose", 2)]
    [InlineData("", "--key u/{{id}}", "names no field", 2)]
    [InlineData("", "--key {a} --key {b}", "--key takes one template", 2)]
    [InlineData("", "--type a:json", "need a key template", 2)]
    [InlineData("", "--key {id} --type a:int", "Expected COLUMN:TYPE", 2)]
    [InlineData("", "--key {id} --delimiter ab", "--delimiter 'ab' is not valid", 2)]
    [InlineData("", "--file missing.csv", "the file missing.csv cannot be read", 2)]
    [InlineData("{}", "--key {id} --type a:json", "apply to CSV, but the input is JSON", 2)]
    public async Task Bad_input_is_refused_with_its_cause(string text, string options, string cause, int code = 1) =>
        AssertRefused(await ImportAsync(text, options), cause, code);

    [Theory]
    [InlineData("id,name\n1,Ada\n2,Zoë\n", 3)]
    [InlineData("id,name\r1,Ada\r2,Zoë\r", 3)]
    [InlineData("id,name\n1,Zoë", 2)]
    [InlineData("{\"id\":1}\n{\"id\":2,\"name\":\"Zoë\"}\n", 2)]
    [InlineData("{\"key\":\"a\",\"value\":\"Zoë\"}\n", 1, "")]
    public async Task A_legacy_code_page_is_refused_at_its_line(string text, int line, string key = "--key {id}") =>
        AssertRefused(await ImportAsync(Encoding.Latin1.GetBytes(text), key),
            $"line {line} is not valid UTF-8; specify the encoding of the file, such as --encoding windows-1252");

    [Theory]
    [InlineData("windows-1252", 1252, "Zoë €")]
    [InlineData("CP1250", 1250, "Łódź")]
    [InlineData("latin-1", 28591, "Zoë")]
    [InlineData("shift_jis", 932, "表ソ")]
    [InlineData("utf-16le", 1200, "Zoë")]
    [InlineData("utf8", 65001, "Zoë")]
    [InlineData("windows-1252", 65001, "Zoë", "\uFEFF")]
    public async Task An_encoding_applies_unless_a_byte_order_mark_overrides_it(string name, int page, string text,
        string mark = "")
    {
        var encoding = CodePagesEncodingProvider.Instance.GetEncoding(page) ?? Encoding.GetEncoding(page);
        var record = $$"""{"id":"1","a":"{{text}}"}""";
        foreach (var input in (string[])[$"id,a\n1,{text}\n", record])
        {
            var run = await ImportAsync(Gzip(encoding.GetBytes(mark + input)), $"--key {{id}} --encoding {name}");
            Assert.Equal((0, ""), (run.ExitCode, run.Error));
            Assert.Equal($"1\t{record}\n", await ScanAsync());
        }
    }

    [Theory]
    [InlineData(",id\n0,7\n", "--key {id}", """{"column1":"0","id":"7"}""", "stored as the field 'column1'")]
    [InlineData("\"\",\"a\"\n\"7\",1\n", "--key {column1} --type column1:integer", """{"column1":7,"a":"1"}""",
        "column 1 has no name")]
    [InlineData("id,a\n7,x\nSource: CRM,\n", "--key {id}", """{"id":"7","a":"x"}""", "If it is a note")]
    [InlineData("a,7\n7,a\n", "--key {a} --header-line 1", """{"a":"7","7":"a"}""", "in another order")]
    [InlineData("Order,id\n\nid,7\n", "--key {id}", """{"Order":"id","id":"7"}""", "specify --header-line 3")]
    [InlineData("All our users\nid\n7\n(1 row)\n", "--key {id}", """{"id":"7"}""", "line 4 is a count of rows")]
    public async Task A_doubtful_reading_is_reported(string text, string options, string value, string notice)
    {
        var run = await ImportAsync(text, options);
        Assert.Equal(0, run.ExitCode);
        Assert.Contains(notice, run.Error, StringComparison.Ordinal);
        Assert.StartsWith($"7\t{value}\n", await ScanAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Literal_and_enclosing_quotes_may_fall_on_any_buffer_boundary()
    {
        var rows = Enumerable.Range(10_000, 5000).ToList();
        var run = await ImportAsync("id,a,b\r\n" + string.Concat(rows.Select(id => $"{id},27\" ,\"x\"\",\r\n\"\r\n")),
            "--key {id}");
        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Equal(string.Concat(rows.Select(id => $$"""{{id}}	{"id":"{{id}}","a":"27\" ","b":"x\",\r\n"}""" + "\n")),
            await ScanAsync());
    }

    [Theory]
    [InlineData("", 1, 2)]
    [InlineData(" --on-total skip", 0, 2)]
    [InlineData(" --on-total import", 0, 3)]
    public async Task A_row_that_looks_like_a_sum_is_imported_only_on_request(string option, int code, int records)
    {
        var run = await ImportAsync("id,amount\nTotal Ltd,1\nb,2\nTotal,3\n", "--key {id}" + option);

        Assert.Equal((code, records), (run.ExitCode, (await ScanAsync()).Count('\n')));
        Assert.Equal(records == 2, run.Error.Contains("line 4", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Fields_with_types_give_the_keys_of_a_collection()
    {
        var id = Guid.NewGuid();
        var time = new DateTimeOffset(2026, 3, 1, 9, 30, 0, TimeSpan.FromHours(1));
        var key = KvKey.Of("users", "a #/b", -7, ulong.MaxValue, 19.9m, 1.5, true, id, time, new DateOnly(2026, 3, 1));
        const string Template = "t/{t}/users/{a:text}{b:integer}{c:integer}{d:decimal}{e:double}{f:boolean}{g:uuid}"
            + "{h:time}{i:date}";
        string[] inputs =
        [
            $"t,a,b,c,d,e,f,g,h,i\nx,a #/b,-007,{ulong.MaxValue},19.90,1.5,true,{id},{time:O},2026-03-01\n",
            $$"""
            {"t":"x","a":"a #/b","b":-7,"c":{{ulong.MaxValue}},"d":19.9,"e":15e-1,"f":true,"g":"{{id}}",
             "h":"2026-03-01T08:30:00Z","i":"2026-03-01"}
            """,
        ];

        foreach (var input in inputs)
        {
            Assert.Equal("", (await ImportAsync(input, $"--key {Template}")).Error);
            Assert.StartsWith($"t/x/{key}\t", await ScanAsync(), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_truncated_gzip_file_is_refused() =>
        AssertRefused(await ImportAsync(Gzip("id\n1\n2\n"u8.ToArray())[..^9], "--key {id}"), "truncated or corrupt");

    [Fact]
    public async Task An_open_quote_does_not_buffer_the_rest_of_a_large_file() =>
        AssertRefused(await ImportAsync("id\n1\n\"" + new string('x', 17 << 20), "--key {id}"),
            "line 3: a quote is not closed");

    [Theory]
    [InlineData("", 1, "first")]
    [InlineData(" --on-duplicate first", 0, "first")]
    [InlineData(" --on-duplicate last", 0, "last")]
    public async Task Two_rows_with_one_key_are_reported(string option, int code, string kept)
    {
        var others = string.Concat(Enumerable.Range(0, 5000).Select(number => $"{number},other\n"));
        var run = await ImportAsync($"id,row\nx,first\n{others}x,last\n", "--key u/{id}" + option);
        Assert.Equal(code, run.ExitCode);
        Assert.Contains("line 5003: the key 'u/x' is also the key of line 2", run.Error, StringComparison.Ordinal);
        Assert.Equal($$"""{"id":"x","row":"{{kept}}"}""" + "\n",
            (await CliRun.OfAsync(["get", "u/x"], node.Endpoint)).Output);
    }

    [Fact]
    public async Task Entries_with_one_key_get_a_warning_unless_their_keyspaces_differ()
    {
        var run = await ImportAsync("""
            [{"key":"a","value":1},{"key":"a","value":2,"keyspace":"etcd"},{"key":"a","value":3,"keyspace":"default"}]
            """, "");
        Assert.Equal((0, """
            kvctl: line 1: the key 'a' of record 3 is also the key of record 1
            kvctl: 1 record has the key of an earlier record; the last one is kept

            """), (run.ExitCode, run.Error));
    }

    [Fact]
    public void Keys_are_remembered_after_they_have_moved_to_a_file()
    {
        using var seen = new SeenKeys(keysInMemoryMax: 256);
        for (var round = 0; round < 2; round++)
        {
            for (var i = 1; i <= 3000; i++)
                Assert.Equal<InputPosition?>(round == 0 ? null : new InputPosition(i, i),
                    seen.Add("default", BitConverter.GetBytes(i), new(i + round, i + round)));
        }
    }

    [Fact]
    public async Task A_dry_run_shows_entries_finds_all_duplicates_and_writes_nothing()
    {
        var run = await ImportAsync("id\n1\n2\n", "--key u/{id} --dry-run");
        Assert.Equal((0, "2\n"), (run.ExitCode, run.Output));
        Assert.Contains("""kvctl: u/2 = {"id":"2"}""", run.Error, StringComparison.Ordinal);
        Assert.Equal("", await ScanAsync());
        AssertRefused(await ImportAsync("id\n1\n1\n2\n2\n", "--key u/{id} --dry-run"), "2 records have the key");
    }

    [Fact]
    public async Task A_file_is_imported_in_a_shell_too()
    {
        var file = Path.GetTempFileName();
        try
        {
            await File.WriteAllBytesAsync(file, Gzip("id\n1\n"u8.ToArray()));
            var run = await CliRun.OfAsync(["shell"], node.Endpoint,
                $"import --file '{file}' --key 'filed/{{id}}'\nget filed/1\n");
            Assert.Equal(("1\n{\"id\":\"1\"}\n", ""), (run.Output, run.Error));
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public void Progress_is_reported_every_five_seconds()
    {
        var (error, time) = (new StringWriter { NewLine = "\n" }, new ManualTimeProvider());
        using var console = new CliConsole(Stream.Null, error, Stream.Null, _ => null);
        using var reporter = new ImportReporter(console, new MemoryStream(new byte[4]) { Position = 1 }, time);
        foreach (var records in (long[])[3000, 6000, 9000])
        {
            time.AdvanceTo(time.Now + TimeSpan.FromSeconds(3));
            reporter.Report(records);
        }
        Assert.Equal("kvctl: read 6,000 records (25 %), 1,000 per second\n", error.ToString());
    }

    private static void AssertRefused(CliRun run, string cause, int code = 1)
    {
        Assert.Contains(cause, run.Error, StringComparison.Ordinal);
        Assert.Equal(code, run.ExitCode);
    }

    private static byte[] Gzip(byte[] content)
    {
        using var compressed = new MemoryStream();
        using (var gzip = new GZipStream(compressed, CompressionLevel.Fastest)) gzip.Write(content);
        return compressed.ToArray();
    }

    private Task<CliRun> ImportAsync(string text, string options) => ImportAsync(Encoding.UTF8.GetBytes(text), options);

    private async Task<CliRun> ImportAsync(byte[] input, string options)
    {
        Assert.Equal(0, (await CliRun.OfAsync(["del", "--all", "--timeout", "60s"], node.Endpoint)).ExitCode);
        return await CliRun.OfBytesAsync([.. $"import {options}".TrimEnd().Split(' '), "--timeout", "60s"],
            node.Endpoint, input);
    }

    private async Task<string> ScanAsync() =>
        (await CliRun.OfAsync(["scan", "--timeout", "60s"], node.Endpoint)).Output;
}
