namespace KvStore.Planting;

/// <summary>Source text with its white space removed, and the original position of each character.</summary>
public sealed class FoldedText
{
    private readonly string _folded;
    private readonly int[] _places;

    public FoldedText(string text)
    {
        _places = [.. Enumerable.Range(0, text.Length).Where(place => !char.IsWhiteSpace(text[place]))];
        _folded = Fold(text);
    }

    public static string Fold(string text) => string.Concat(text.Where(letter => !char.IsWhiteSpace(letter)));

    /// <summary>Returns the start positions of all occurrences of the folded text.</summary>
    public IReadOnlyList<int> Find(string folded)
    {
        List<int> found = [];
        for (var at = Next(0); at >= 0; at = Next(at + 1)) found.Add(at);
        return found;

        int Next(int from) => _folded.IndexOf(folded, from, StringComparison.Ordinal);
    }

    /// <summary>Returns the source position of a character of the folded text.</summary>
    public int StartOf(int folded) => _places[folded];

    public int EndOf(int folded) => _places[folded] + 1;
}
