using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Cli.Exchange;
using KvStore.Cli.Exchange.Csv;

namespace KvStore.Cli.Commands;

/// <summary>The options of kvctl import that describe JSON records and CSV.</summary>
internal sealed class RecordOptions
{
    private const string TypeNames = "text, integer, number, boolean, time or json";

    /// <summary>This option hides the global <c>--key</c>, so it also takes the file of a private key.</summary>
    private readonly Option<string[]> _key = new("--key")
    {
        Description = "Store each JSON object or CSV row as a JSON value under this key, such as 'users/{id}' or "
            + "'orders/{customer.id}/{number}'. For the tuple keys of a collection, give each field of the primary "
            + $"key a type, as in 'users/{{id:integer}}': {TupleElements.TypeNames}. Write a brace itself as {{{{ or "
            + "}}. A value that names an existing file is the private key of --cert",
        HelpName = "TEMPLATE",
    };

    private readonly Option<string[]> _types = new("--type")
    {
        Description = $"The type of a CSV column: {TypeNames}. Can be repeated. An empty cell is null unless its "
            + "column is text, which is the default",
        HelpName = "COLUMN:TYPE",
    };

    private readonly Option<string?> _delimiter = new("--delimiter")
    {
        Description = "The delimiter of CSV, or tab. Default: the comma, semicolon, tab or | of the header",
        HelpName = "CHARACTER",
    };

    private readonly Option<int?> _headerLine = new("--header-line")
    {
        Description = "The line number of the CSV header. Default: the first line that has the columns of --key",
        HelpName = "N",
    };

    private readonly Option<CsvEscape?> _escape = new("--escape")
    {
        Description = "How CSV cells protect delimiters and line breaks. backslash reads the text format of "
            + @"PostgreSQL's COPY, with \N as null. none keeps all quotes and backslashes as text. Default: quotes, "
            + "but stop at a cell that may have backslash escapes",
        HelpName = "quotes|backslash|none",
    };

    private readonly Option<TotalRowPolicy> _totalRows = new("--on-total")
    {
        Description = "If a CSV row starts with a label such as Total or Sum: stop, skip the row, or import it as a "
            + "record. Default: stop",
        HelpName = "stop|skip|import",
    };

    private readonly Option<string?> _null = new("--null")
    {
        Description = "The unquoted CSV cell that means null, such as '' for PostgreSQL", HelpName = "TEXT",
    };

    private readonly Option<bool> _decimalComma = new("--decimal-comma")
    {
        Description = "Read CSV columns of the type number as in 19,90",
    };

    private readonly Option<bool> _extendedJson = new("--extended-json")
    {
        Description = "Convert the object ids, dates, numbers, UUIDs and bytes of mongoexport to plain JSON",
    };

    public RecordOptions(Command command)
    {
        Option[] options =
            [_key, _types, _delimiter, _headerLine, _escape, _totalRows, _null, _decimalComma, _extendedJson];
        foreach (var option in options) command.Add(option);
    }

    /// <summary>Returns the private key of the client certificate, or null if this option does not name it.</summary>
    public string? ReadKeyFile(ParseResult parsed) => parsed.GetValue(_key)?.LastOrDefault(File.Exists);

    /// <summary>Returns null without a key template.</summary>
    /// <exception cref="CommandException">The options are invalid.</exception>
    public RecordFormat? Read(ParseResult parsed)
    {
        var csv = new CsvOptions(DelimiterOf(parsed.GetValue(_delimiter)), TypesOf(parsed.GetValue(_types) ?? []),
            parsed.GetValue(_null), parsed.GetValue(_decimalComma))
        {
            Escape = parsed.GetValue(_escape), HeaderLine = parsed.GetValue(_headerLine),
            TotalRows = parsed.GetValue(_totalRows),
        };
        if (csv.HeaderLine < 1) throw Usage($"--header-line is {csv.HeaderLine}; it must be at least 1");
        if (csv is { Escape: CsvEscape.Backslash, Delimiter: '\\' })
            throw Usage("--escape backslash needs another --delimiter than the backslash");
        var isExtendedJson = parsed.GetValue(_extendedJson);
        // Beside --cert or a template, a blank value is an unset variable for the private key, which every command
        // ignores. Otherwise it may be the template, without which the records would overwrite other keys.
        var keys = parsed.GetValue(_key) ?? [];
        var hasCertificateOption = parsed.Tokens.Any(token => token is { Type: TokenType.Option, Value: "--cert" });
        if (keys.Length > 0 && keys.All(string.IsNullOrWhiteSpace) && !hasCertificateOption)
            throw Usage(EmptyArgumentCheck.MessageFor(_key.Name));

        return keys.Where(key => !string.IsNullOrWhiteSpace(key) && !File.Exists(key))
            .ToList() switch
        {
            [] when csv.AreDefault && !isExtendedJson => null,
            [] => throw Usage("the options for CSV and MongoDB need a key template, such as --key 'users/{id}'"),
            [var template] when !template.Contains('{', StringComparison.Ordinal) => throw Usage(
                $"--key '{template}' is neither a template such as 'users/{{id}}' nor the file of a private key"),
            [var template] => new RecordFormat(new KeyTemplate(template), csv, isExtendedJson),
            var several => throw Usage(
                $"--key takes one template and one existing file of a private key, not {KeyTemplate.List(several)}"),
        };
    }

    private static char? DelimiterOf(string? text) => text switch
    {
        null => null,
        "tab" or @"\t" or "\t" => '\t',
        [>= ' ' and <= '~' and not ('"' or '#') and var delimiter] => delimiter,
        _ => throw Usage($"--delimiter '{text}' is not valid. Expected tab, or one ASCII character except \" and #"),
    };

    private static Dictionary<string, ColumnType> TypesOf(string[] texts)
    {
        Dictionary<string, ColumnType> types = [];
        foreach (var text in texts)
        {
            var colon = text.LastIndexOf(':');
            var name = text[(colon + 1)..];
            if (colon < 1 || !name.All(char.IsAsciiLetter) || !Enum.TryParse(name, true, out ColumnType type))
                throw Usage($"--type '{text}' is not valid. Expected COLUMN:TYPE, where TYPE is {TypeNames}");
            if (!types.TryAdd(text[..colon], type)) throw Usage($"--type names the column '{text[..colon]}' twice");
        }
        return types;
    }

    private static CommandException Usage(string message) => new(ExitCode.Usage, message);
}
