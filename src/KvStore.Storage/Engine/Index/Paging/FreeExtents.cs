namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Allocates consecutive pages of a file. It takes the first gap that fits, so the file can shrink.</summary>
internal sealed class FreeExtents
{
    /// <summary>The gaps before <see cref="End"/>, in order. No gap is adjacent to another gap or to the end.</summary>
    private readonly List<(int First, int Pages)> _gaps = [];

    /// <summary>The position after the last allocated page.</summary>
    public int End { get; private set; }

    public int Allocate(int pages)
    {
        for (int i = 0; i < _gaps.Count; i++)
        {
            var gap = _gaps[i];
            if (gap.Pages < pages) continue;
            if (gap.Pages == pages) _gaps.RemoveAt(i);
            else _gaps[i] = (gap.First + pages, gap.Pages - pages);
            return gap.First;
        }
        End = checked(End + pages);
        return End - pages;
    }

    /// <summary>Marks an extent at or after <see cref="End"/> as allocated.</summary>
    public void Append(int first, int pages)
    {
        if (first > End) _gaps.Add((End, first - End));
        End = first + pages;
    }

    public void Free(int first, int pages)
    {
        int at = ~_gaps.BinarySearch((first, 0));
        if (at < _gaps.Count && _gaps[at].First == first + pages)
        {
            pages += _gaps[at].Pages;
            _gaps.RemoveAt(at);
        }
        if (at > 0 && _gaps[at - 1].First + _gaps[at - 1].Pages == first)
        {
            (first, pages) = (_gaps[at - 1].First, _gaps[at - 1].Pages + pages);
            _gaps.RemoveAt(--at);
        }
        if (first + pages == End) End = first;
        else _gaps.Insert(at, (first, pages));
    }
}
