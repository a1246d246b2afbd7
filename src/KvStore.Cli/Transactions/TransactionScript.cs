using System.Globalization;
using KvStore.Client;
using KvStore.Client.Transactions;
using Token = KvStore.Cli.Transactions.ScriptTokens.Token;

namespace KvStore.Cli.Transactions;

/// <summary>
/// Parses a transaction in a text format similar to etcdctl's. It has three sections separated by empty lines: the
/// comparisons, the operations to run if all comparisons hold, and the operations to run otherwise. Lines that begin
/// with # are comments.
/// </summary>
internal sealed class TransactionScript(KeyEncoding keys)
{
    public List<KvCompare> Compares { get; } = [];
    public List<KvOperation> Then { get; } = [];
    public List<KvOperation> Else { get; } = [];

    /// <exception cref="CommandException">A line is invalid. The message quotes it.</exception>
    public static TransactionScript Parse(string text, KeyEncoding keys)
    {
        var script = new TransactionScript(keys);
        var section = 0;
        foreach (var line in text.Split('\n').Select(l => l.Trim()).Where(l => !ScriptTokens.IsComment(l)))
        {
            if (line.Length == 0)
            {
                section++;
                continue;
            }
            switch (section)
            {
                case 0: script.Compares.Add(script.Compare(line)); break;
                case 1: script.Then.Add(script.Operation(line)); break;
                case 2: script.Else.Add(script.Operation(line)); break;
                default: throw Bad(line, "a script has at most three parts, separated by single empty lines");
            }
        }
        return script;
    }

    /// <summary>
    /// Parses <c>TARGET(KEY) OPERATOR VALUE</c>, <c>exists(KEY)</c> or <c>missing(KEY)</c>. With <c>(START, END)</c>,
    /// the comparison applies to every key in the interval.
    /// </summary>
    public KvCompare Compare(string line)
    {
        var tokens = ScriptTokens.Read(line, ScriptTokens.OperatorMode.Apart);
        var close = tokens.FindIndex(t => t.Is(")"));
        if (tokens.Count < 4 || !tokens[1].Is("(") || close is not (3 or 5) || (close == 5 && !tokens[3].Is(",")))
            throw Bad(line, "expected a comparison such as value(KEY) = VALUE");
        var key = keys.Read(tokens[2].Text);
        KvRange? range = close == 5 ? new KvRange(key, keys.Read(tokens[4].Text)) : null;
        var rest = tokens[(close + 1)..];
        var target = tokens[0].Text;
        if (target is "exists" or "missing")
        {
            if (rest.Count > 0) throw Bad(line, $"unexpected text after {target}(...)");
            if (target == "exists") return range is { } all ? KvCompare.Exists(all) : KvCompare.Exists(key);
            return range is { } none ? KvCompare.Missing(none) : KvCompare.Missing(key);
        }
        if (rest.Count != 2) throw Bad(line, "expected an operator (=, !=, <, <=, >, >=) and a value after the key");
        return target switch
        {
            "value" => Build(range is { } r ? KvCompare.Value(r) : KvCompare.Value(key), rest[0], rest[1].Bytes, line),
            "int" =>
                Build(range is { } r ? KvCompare.IntegerValue(r) : KvCompare.IntegerValue(key), rest[0],
                    Integer(rest[1], line), line),
            "version" or "ver" =>
                Build(range is { } r ? KvCompare.Version(r) : KvCompare.Version(key), rest[0], Number(rest[1], line),
                    line),
            "create" or "c" =>
                Build(range is { } r ? KvCompare.CreateRevision(r) : KvCompare.CreateRevision(key), rest[0],
                    Number(rest[1], line), line),
            "mod" or "m" =>
                Build(range is { } r ? KvCompare.ModRevision(r) : KvCompare.ModRevision(key), rest[0],
                    Number(rest[1], line), line),
            "lease" =>
                Build(range is { } r ? KvCompare.Lease(r) : KvCompare.Lease(key), rest[0], Lease(rest[1].Text, line),
                    line),
            _ => throw Bad(line,
                "a comparison must start with value, int, version, create, mod, lease, exists or missing"),
        };
    }

    /// <summary>Parses a get, a put, a delete or an atomic update, including options.</summary>
    public KvOperation Operation(string line)
    {
        var arguments = new OperationArguments(line, keys);
        return arguments.Verb switch
        {
            "get" => Get(arguments),
            "put" => Put(arguments),
            "del" => Delete(arguments),
            "incr" or "min" or "max" or "numbered-put" or "patch" or "merge" => Update(arguments),
            _ => throw Bad(line,
                "an operation must start with get, put, del, incr, min, max, numbered-put, patch or merge"),
        };
    }

    private static KvOperation Update(OperationArguments arguments)
    {
        var lease = arguments.Value("--lease") is { } id ? Lease(id.Text, arguments.Line) : KvLeaseId.None;
        var (ttl, initialTtl) = (Ttl(arguments, "--ttl"), Ttl(arguments, "--initial-ttl"));
        var update = ReadUpdate(arguments);
        if (initialTtl is not null) update = update.WithInitialTimeToLive(initialTtl.Value);
        var operation = KvOperation.Update(arguments.Key, update, lease);
        return ttl is null ? operation : operation.WithTimeToLive(ttl.Value);
    }

    private static KvUpdate ReadUpdate(OperationArguments arguments)
    {
        switch (arguments.Verb)
        {
            case "incr":
                var (minimum, maximum) = (Optional(arguments.Value("--min")), Optional(arguments.Value("--max")));
                return KvUpdate.Increment(Optional(arguments.TakeLast(1)) ?? 1, minimum, maximum);
            case "min" or "max":
                var number = Optional(arguments.TakeLast(1)) ?? throw Bad(arguments.Line, "the number is missing");
                return arguments.Verb == "min" ? KvUpdate.KeepMinimum(number) : KvUpdate.KeepMaximum(number);
            case "numbered-put":
                var (prefix, value) = arguments.TakePrefixAndValue();
                return KvUpdate.NumberedPut(prefix, value);
            default:
                var (omitsValue, json) = (arguments.Flag("--no-value"), arguments.TakeValue());
                var patch = arguments.Verb == "patch" ? KvUpdate.JsonPatch(json) : KvUpdate.JsonMergePatch(json);
                return omitsValue ? patch.WithoutValue() : patch;
        }

        long? Optional(Token? token) => token is { } given ? Integer(given, arguments.Line) : null;
    }

    private static TimeSpan? Ttl(OperationArguments arguments, string option) =>
        arguments.Value(option) is { } time ? TtlOptions.Parse(time.Text, $"txn: {option}") : null;

    private static KvOperation Get(OperationArguments arguments)
    {
        var count = arguments.Flag("--count");
        var keysOnly = arguments.Flag("--keys-only");
        var reverse = arguments.Flag("--reverse");
        var limit = arguments.Value("--limit") is { } text
            ? (int)Math.Min(Number(text, arguments.Line), int.MaxValue) : 0;
        var range = arguments.TakeRange();
        if (range is null && !count) return KvOperation.Get(arguments.Key);
        var interval = range ?? new KvRange(arguments.Key, (byte[])[.. arguments.Key.Memory.Span, 0]);
        return count
            ? KvOperation.Count(interval)
            : KvOperation.Get(interval, limit, reverse ? KvScanOrder.Descending : KvScanOrder.Ascending,
                keysOnly ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues);
    }

    private static KvOperation Put(OperationArguments arguments)
    {
        var lease = arguments.Value("--lease") is { } id ? Lease(id.Text, arguments.Line) : KvLeaseId.None;
        var previous = arguments.Flag("--prev") ? KvPrevious.Returned : KvPrevious.Left;
        var ttl = Ttl(arguments, "--ttl");
        var keepsTtl = arguments.Flag("--keep-ttl");
        if (!lease.IsNone && (ttl is not null || keepsTtl))
            throw Bad(arguments.Line, "a key cannot have both a lease and a TTL");
        var put = KvOperation.Put(arguments.Key, arguments.TakeValue(), lease, previous);
        if (ttl is not null) put = put.WithTimeToLive(ttl.Value);
        return keepsTtl ? put.KeepingTimeToLive() : put;
    }

    private static KvOperation Delete(OperationArguments arguments)
    {
        var previous = arguments.Flag("--prev") ? KvPrevious.Returned : KvPrevious.Left;
        if (arguments.TakeRange() is not { } range) return KvOperation.Delete(arguments.Key, previous);

        // An empty bound is open, so an unset variable would extend the deletion to one end of the keyspace.
        if (range.Start.Length == 0 || arguments.HasEmptyEnd)
            throw Bad(arguments.Line, "a bound is empty, as if a variable were not set. Specify both bounds, or use "
                + "kvctl del for an open interval");
        return KvOperation.Delete(range, previous);
    }

    private static KvCompare Build<T>(KvComparand<T> comparand, Token sign, T value, string line) =>
        sign.Quoted ? throw Bad(line, "the operator is missing") : sign.Text switch
    {
        "=" => comparand.EqualTo(value),
        "!=" => comparand.NotEqualTo(value),
        "<" => comparand.LessThan(value),
        "<=" => comparand.AtMost(value),
        ">" => comparand.GreaterThan(value),
        ">=" => comparand.AtLeast(value),
        _ => throw Bad(line, "the operator must be one of =, !=, <, <=, >, >="),
    };

    private static ulong Number(Token token, string line) =>
        ulong.TryParse(token.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number : throw Bad(line, $"'{token.Text}' is not a non-negative integer");

    private static long Integer(Token token, string line) =>
        long.TryParse(token.Text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number : throw Bad(line, $"'{token.Text}' is not a 64-bit integer");

    private static KvLeaseId Lease(string text, string line) =>
        ulong.TryParse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var id)
            ? new KvLeaseId(id) : throw Bad(line, $"'{text}' is not a valid lease id (hexadecimal digits)");

    internal static CommandException Bad(string line, string why) => new(ExitCode.Usage, $"txn: {why}: {line}");
}
