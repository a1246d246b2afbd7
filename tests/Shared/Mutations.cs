using System.Buffers.Binary;

namespace KvStore.Tests;

/// <summary>Feeds seeded corruptions of a valid input to a parser. Each one must be accepted or refused with a clear
/// error, without a crash, a hang or an allocation whose size the input dictates.</summary>
/// <remarks>Every test project links this file (Directory.Build.props). Set <c>KVSTORE_MUTATIONS</c> to a factor to
/// try that many times more inputs.</remarks>
public sealed class Mutations(byte[] valid)
{
    /// <summary>
    /// This limit only turns a hang into a failure that names the input. Passing tests stay far below it.
    /// </summary>
    private static readonly TimeSpan HangLimit = TimeSpan.FromMinutes(2);

    private static readonly long[] Extremes =
    [
        0, 1, -1, -2, 0x7F, 0x80, 0xFF, 0xFFFF, 1 << 24, 1 << 30, int.MaxValue - 64, int.MaxValue, int.MinValue,
        uint.MaxValue, 1L << 32, 1L << 40, long.MaxValue, long.MinValue,
    ];

    public int Seed { get; init; } = 1;

    public int Count { get; init; } = 1000;

    /// <summary>The most that the parser may allocate on the calling thread for one input.</summary>
    public long AllocatedBytesMax { get; init; } = 16 << 20;

    /// <summary>
    /// Byte sequences that have a meaning in the format, such as keywords or quotes. Some mutations insert one of them
    /// into the input.
    /// </summary>
    public IReadOnlyList<byte[]> Tokens { get; init; } = [];

    /// <summary>Runs <paramref name="parse"/> on the valid input, which must be accepted, and then on each mutation.
    /// An exception fails the test unless <paramref name="isClearError"/> accepts it.</summary>
    /// <returns>The number of mutations that were refused with an exception.</returns>
    public int Check(Action<byte[]> parse, Func<Exception, bool> isClearError)
    {
        parse([.. valid]);
        var (done, refused, current) = (0, 0, valid);
        var run = Task.Factory.StartNew(() =>
        {
            foreach (var input in Inputs())
            {
                Volatile.Write(ref current, input);
                refused += IsRefused(input, done, parse, isClearError) ? 1 : 0;
                Interlocked.Increment(ref done);
            }
        }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        for (var before = 0; Task.WaitAny([run], HangLimit) < 0; before = Volatile.Read(ref done))
            Assert.True(Volatile.Read(ref done) > before, $"The parser hangs on {Describe(done, current)}");
        run.GetAwaiter().GetResult();
        return refused;
    }

    /// <summary>As <see cref="Check"/>, for an asynchronous parser. Allocations are measured only until it first
    /// yields, so let it read from memory.</summary>
    public int CheckAwaiting(Func<byte[], Task> parse, Func<Exception, bool> isClearError) =>
        Check(input => parse(input).GetAwaiter().GetResult(), isClearError);

    /// <summary>The mutations. Each has one to three changes and differs from the valid input.</summary>
    public IEnumerable<byte[]> Inputs()
    {
        var random = new Random(Seed);
        var factor = int.TryParse(Environment.GetEnvironmentVariable("KVSTORE_MUTATIONS"), out var given) ? given : 1;
        for (var made = 0; made < Count * factor;)
        {
            var input = valid;
            for (var changes = random.Next(2) == 0 ? 1 : random.Next(2, 4); changes > 0; changes--)
                input = Mutate(input, random);
            if (input.AsSpan().SequenceEqual(valid))
                continue;
            made++;
            yield return input;
        }
    }

    private bool IsRefused(byte[] input, int number, Action<byte[]> parse, Func<Exception, bool> isClearError)
    {
        byte[] copy = [.. input];
        var refused = false;
        var before = GC.GetAllocatedBytesForCurrentThread();
        try
        {
            parse(copy);
        }
        catch (Exception error)
        {
            if (!isClearError(error))
                Assert.Fail($"{error}\nwas thrown for {Describe(number, input)}");
            refused = true;
        }

        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        if (allocated > AllocatedBytesMax)
            Assert.Fail($"The parser allocated {allocated} bytes for {Describe(number, input)}");
        return refused;
    }

    private string Describe(int number, byte[] input) =>
        $"mutation {number} of seed {Seed} ({input.Length} bytes, first change at offset " +
        $"{input.AsSpan().CommonPrefixLength(valid)}): {Convert.ToHexString(input, 0, Math.Min(input.Length, 256))}";

    private byte[] Mutate(byte[] input, Random random)
    {
        // Headers hold most of the lengths and counts, so the start of the input is chosen more often.
        var at = random.Next(random.Next(4) == 0 ? Math.Min(input.Length, 64) : input.Length);
        var length = Math.Min(input.Length - at, 1 + random.Next(random.Next(2) == 0 ? 4 : 64));
        var extreme = Extremes[random.Next(Extremes.Length)];
        return random.Next(11) switch
        {
            0 or 1 when input.Length > 0 => Overwrite(input, at, [(byte)(input[at] ^ (1 << random.Next(8)))]),
            2 when input.Length > 0 => Overwrite(input, at, [(byte)(input[at] + random.Next(-2, 3))]),
            3 => Overwrite(input, at, RandomBytes(random, length)),
            4 => Overwrite(input, at, LittleEndian(extreme)[..(1 << random.Next(4))]),
            5 => Replace(input, at, Math.Min(length, 1), Varint(extreme)),
            6 => input[..at],
            7 => Replace(input, at, length, []),
            8 => Replace(input, random.Next(input.Length + 1), 0, input[at..(at + length)]),
            9 when Tokens.Count > 0 => Replace(input, at, 0, Tokens[random.Next(Tokens.Count)]),
            9 => Overwrite(input, at, new byte[length]),
            _ => Replace(input, random.Next(input.Length + 1), 0, RandomBytes(random, 1 + random.Next(8))),
        };
    }

    private static byte[] Replace(byte[] input, int at, int length, byte[] bytes) =>
        [.. input.AsSpan(0, at), .. bytes, .. input.AsSpan(at + length)];

    private static byte[] Overwrite(byte[] input, int at, byte[] bytes)
    {
        var length = Math.Min(bytes.Length, input.Length - at);
        return Replace(input, at, length, bytes[..length]);
    }

    private static byte[] RandomBytes(Random random, int length)
    {
        var bytes = new byte[length];
        random.NextBytes(bytes);
        return bytes;
    }

    private static byte[] LittleEndian(long value)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, value);
        return bytes;
    }

    private static byte[] Varint(long value)
    {
        List<byte> bytes = [];
        var rest = (ulong)value;
        for (; rest >= 0x80; rest >>= 7)
            bytes.Add((byte)(rest | 0x80));
        return [.. bytes, (byte)rest];
    }
}
