using System.Text;

namespace KvStore.Fuzzing;

/// <summary>A group of parsers, with valid inputs and the properties that must hold for every input.</summary>
internal abstract class FuzzTarget
{
    /// <summary>Inputs that <see cref="Run"/> accepts.</summary>
    public abstract IEnumerable<byte[]> Seeds { get; }

    /// <summary>Texts that have a meaning in the format. Mutations insert them, or use them as JSON values.</summary>
    public virtual string[] Words => [];

    public virtual int InputBytesMax => 4 << 10;

    /// <summary>The most that one input may allocate, in the parsers and in the checks together.</summary>
    public virtual long AllocatedBytesMax => 8 << 20;

    /// <summary>Parses an input and checks the result. Every exception is a finding.</summary>
    /// <returns>Whether the parser accepted the input.</returns>
    public abstract bool Run(byte[] input);

    /// <summary>Returns null if the parser throws the exception that its callers handle.</summary>
    protected static T? Unless<TException, T>(Func<T> parse) where TException : Exception where T : class?
    {
        try
        {
            return parse();
        }
        catch (TException)
        {
            return null;
        }
    }

    protected static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    /// <summary>Splits an input at its first line break.</summary>
    protected static (byte[] First, byte[] Others) SplitLine(byte[] input) =>
        Array.IndexOf(input, (byte)'\n') is >= 0 and var end ? (input[..end], input[(end + 1)..]) : (input, []);
}
