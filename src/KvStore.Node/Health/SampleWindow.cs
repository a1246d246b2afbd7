namespace KvStore.Node.Health;

/// <summary>The last ten samples of a measure. A stall spoils only a few, so it changes no typical value.</summary>
internal sealed class SampleWindow<T> where T : struct, IComparable<T>
{
    private const int Size = 10;

    private readonly Queue<T> _samples = new();

    public T? Latest { get; private set; }

    public T? Highest => Reached(1, of: Size);

    /// <summary>The value that two of the last three samples reach.</summary>
    public T? Recent => Reached(2, of: 3);

    /// <summary>The value that three of the samples reach, or the highest of fewer samples.</summary>
    public T? Bad => Reached(3, of: Size) ?? Highest;

    /// <summary>The value that five of the last seven samples reach.</summary>
    public T? Typical => Reached(5, of: 7);

    public void Add(T sample)
    {
        if (_samples.Count == Size) _samples.Dequeue();
        _samples.Enqueue(sample);
        Latest = sample;
    }

    private T? Reached(int times, int of)
    {
        if (_samples.Count < times) return null;
        var samples = _samples.TakeLast(of).ToArray();
        Array.Sort(samples);
        return samples[^times];
    }
}
