using System.CommandLine;
using System.Globalization;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class BenchCommand
{
    internal enum Load
    {
        Put,
        Get,
    }

    internal sealed record Options(Load Load, int Operations, int Callers, int Keys, int KeyBytes, int ValueBytes,
        KvTransport Transport)
    {
        public IReadOnlyList<KvBytes> Prefixes { get; init; } = [DefaultPrefix];

        /// <summary>The maximum number of operations per second, or 0 for no limit.</summary>
        public int Rate { get; init; }
    }

    private const string DefaultPrefix = "bench/";
    private const int KeyBytesMax = 4096;
    /// <summary>
    /// The distance between consecutive key numbers. It is a prime above the maximum key count, so stepping by it
    /// modulo the key count visits every key once.
    /// </summary>
    private const long Stride = 2_654_435_761;

    public static Command Build(CommandBuilder builder)
    {
        var load = new Argument<Load>("LOAD")
        {
            HelpName = "put|get", Description = "The operation to measure", DefaultValueFactory = _ => Load.Put,
        };
        var operations = Number("--operations", "The total number of operations", 100_000, 1, 1_000_000_000);
        var callers = Number("--callers", "The number of concurrent callers", 64, 1, 100_000);
        var rate = Number("--rate", "The most operations per second, or 0 for no limit", 0, 0, int.MaxValue);
        var keys = Number("--keys", "The number of distinct keys", 10_000, 1, 100_000_000);
        var keyBytes = Number("--key-bytes", "The key size in bytes", 16, 8, KeyBytesMax);
        var valueBytes = Number("--value-bytes", "The value size in bytes", 100, 0, 1 << 20);
        var transport = new Option<KvTransport>("--transport")
        {
            Description = "Send operations on the SDK's batched stream (session) or as unary gRPC calls",
            HelpName = "session|unary",
            DefaultValueFactory = _ => KvTransport.Session,
        };
        var prefix = new BytesOption<string[]>("--prefix")
        {
            Description = $"The prefix of the keys. Repeat it to use several in turn. Default: {DefaultPrefix}",
            HelpName = "PREFIX",
        };
        var command =
            CommandBuilder.New("bench",
                "Runs a benchmark and prints throughput and latency. It overwrites numbered keys under a prefix, in "
                + "scattered order. If interrupted, it prints the results so far.",
                "kvctl bench put --operations 10000 --callers 64");
        command.Add(load);
        foreach (var option in (Option[])[prefix, operations, callers, rate, keys, keyBytes, valueBytes, transport])
            command.Add(option);
        return builder.Runs(command, (parsed, context, token) => RunAsync(
            new Options(parsed.GetValue(load), parsed.GetValue(operations), parsed.GetValue(callers),
                parsed.GetValue(keys), parsed.GetValue(keyBytes), parsed.GetValue(valueBytes),
                parsed.GetValue(transport))
            {
                Rate = parsed.GetValue(rate),
                Prefixes = parsed.GetValue(prefix) is { Length: > 0 } given
                    ? [.. given.Select(each => context.Keys.Read(each))] : [DefaultPrefix],
            }, context, token));
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        var keys = Enumerable.Range(0, options.Keys).Select(i => Key(options, i)).ToArray();
        await using var client = await context.ConnectAsync(cancellationToken, options.Transport);
        if (options.Load == Load.Get) await FillAsync(client, keys, options, cancellationToken);
        var latencies = new long[options.Operations];
        var next = -1;
        var started = Ambient.Time.GetTimestamp();
        try
        {
            await Task.WhenAll(Enumerable.Range(0, options.Callers).Select(_ => CallAsync()));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The benchmark was interrupted, so print the results of the calls that have finished. All of them
            // succeeded, because a failed call would have thrown its own exception instead of this cancellation.
            var elapsed = Ambient.Time.GetElapsedTime(started);
            if (latencies.Take(next + 1).Where(ticks => ticks > 0).ToArray() is { Length: > 0 } done)
                context.Print(Describe(options, done, elapsed));
            throw;
        }
        context.Print(Describe(options, latencies, Ambient.Time.GetElapsedTime(started)));
        return ExitCode.Ok;

        async Task CallAsync()
        {
            var value = new byte[options.ValueBytes];
            for (int i; (i = Interlocked.Increment(ref next)) < options.Operations;)
            {
                if (options.Rate > 0 && TimeSpan.FromSeconds((double)i / options.Rate)
                    - Ambient.Time.GetElapsedTime(started) is { Ticks: > 0 } early)
                    await Ambient.Delay(early, cancellationToken);
                var begin = Ambient.Time.GetTimestamp();
                if (options.Load == Load.Put)
                    await client.PutAsync(keys[i % keys.Length], value, cancellationToken: cancellationToken);
                else
                    await client.GetAsync(keys[i % keys.Length], cancellationToken: cancellationToken);
                latencies[i] = Ambient.Time.GetTimestamp() - begin;
            }
        }
    }

    internal static CommandOutput Describe(Options options, long[] latencies, TimeSpan elapsed)
    {
        Array.Sort(latencies);
        return CommandOutput.List(
            ["load", "operations", "callers", "seconds", "operations_per_second", "p50_us", "p99_us", "max_us"],
        [
            [
                options.Load.ToString().ToLowerInvariant(), latencies.Length, options.Callers,
                Math.Round(elapsed.TotalSeconds, 3), (long)(latencies.Length / elapsed.TotalSeconds),
                Microseconds(latencies[latencies.Length / 2]), Microseconds(latencies[(int)(latencies.Length * 0.99)]),
                Microseconds(latencies[^1]),
            ],
        ]);
    }

    private static long Microseconds(long ticks) => (long)(ticks * 1e6 / Ambient.Time.TimestampFrequency);

    private static async Task FillAsync(KvClient client, KvBytes[] keys, Options options,
        CancellationToken cancellationToken)
    {
        var value = new byte[options.ValueBytes];
        foreach (var chunk in keys.Take(options.Operations).Chunk(1024))
            await Task.WhenAll(
                chunk.Select(key => client.PutAsync(key, value, cancellationToken: cancellationToken).AsTask()));
    }

    /// <summary>
    /// Returns a prefix and a number with leading zeros. Consecutive positions get distant numbers, because ascending
    /// keys would load one range at a time.
    /// </summary>
    private static KvBytes Key(Options options, int position)
    {
        var prefix = options.Prefixes[position % options.Prefixes.Count];
        var digits = (position * Stride % options.Keys).ToString(CultureInfo.InvariantCulture)
            .PadLeft(Math.Max(0, options.KeyBytes - prefix.Length), '0');
        return prefix.Length + digits.Length <= KeyBytesMax
            ? (byte[])[.. prefix.Span, .. Encoding.ASCII.GetBytes(digits)]
            : throw new CommandException(ExitCode.Usage,
                $"--prefix has {prefix.Length} bytes, so the keys would exceed the limit of {KeyBytesMax} bytes");
    }

    private static Option<int> Number(string name, string description, int byDefault, int min, int max)
    {
        var option = new Option<int>(name)
        {
            Description = description, HelpName = "N", DefaultValueFactory = _ => byDefault,
        };
        option.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<int>() is var value && (value < min || value > max))
                result.AddError($"{name} is {value}; it must be between {min} and {max}");
        });
        return option;
    }
}
