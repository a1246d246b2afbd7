using System.Text.RegularExpressions;

namespace KvStore.Conventions.Tests;

/// <summary>The layers of a project's parts, which are its folders and root files, and the uses among them.</summary>
internal sealed partial class ProjectLayers
{
    private readonly string _name;
    private readonly string[][] _layers;
    private readonly (string Part, string Path, string Code)[] _files;
    /// <summary>For each type of the project, the folder or the root file that declares it.</summary>
    private readonly ILookup<string, string> _partsOfType;

    /// <param name="name">The project's name after <c>KvStore.</c>.</param>
    /// <param name="layers">The parts of each layer, lowest first. An unlisted root file belongs to the lowest.</param>
    public ProjectLayers(string name, string[][] layers)
    {
        (_name, _layers) = (name, layers);
        _files =
        [
            .. Repository.Sources($"src/KvStore.{name}").Select(file =>
                (file.Path.Split('/')[2], file.Path, CommentOrText().Replace(string.Join('\n', file.Lines), ""))),
        ];
        _partsOfType = _files
            .SelectMany(file => Declaration().Matches(file.Code).Select(type => (type.Groups[1].Value, file.Part)))
            .ToLookup(type => type.Value, type => type.Part, StringComparer.Ordinal);
    }

    public IEnumerable<string> UnlistedFolders =>
        _files.Select(file => file.Part).Where(part => !IsRootFile(part)).Except(_layers.SelectMany(layer => layer));

    public IEnumerable<string> MissingParts =>
        _layers.SelectMany(layer => layer).Except(_files.Select(file => file.Part));

    public IEnumerable<string> UpwardUses =>
        from file in _files
        from used in PartsUsedBy(file.Code)
        where LayerOf(used) > LayerOf(file.Part)
        select $"{file.Path} uses {used}";

    public IEnumerable<string> PartsUsedBy(string code) =>
        DottedName().Matches(code).SelectMany(name => PartsNamedBy(name.Value.Split('.'))).Distinct();

    private IEnumerable<string> PartsNamedBy(string[] words)
    {
        var start = words is ["KvStore", var project, _, ..] && project == _name ? 2
            : words is [var first, _, ..] && first == _name ? 1 : 0;
        var path = words[start..];
        // In an unqualified name, the first word may be a member that happens to have the name of a folder.
        return start > 0 && _layers.Any(layer => layer.Contains(path[0]))
            || path.Skip(1).Any(word => _partsOfType[word].Contains(path[0]))
                ? [path[0]] : _partsOfType[path[0]].Where(IsRootFile);
    }

    private int LayerOf(string part) => Math.Max(0, Array.FindIndex(_layers, layer => layer.Contains(part)));

    private static bool IsRootFile(string part) => part.EndsWith(".cs", StringComparison.Ordinal);

    /// <summary>
    /// Matches comments and string literals, which the test removes from the code. It skips interpolated strings,
    /// because they contain code.
    /// </summary>
    [GeneratedRegex("""//.*|(?<=[\s(])"(?:[^"\\\n]|\\.)*"(?!")""")]
    private static partial Regex CommentOrText();

    [GeneratedRegex(@"^(?:public|internal)[a-z ]* (?:class|struct|enum|interface|record) ([A-Z]\w*)",
        RegexOptions.Multiline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"\b\w+(?:\.\w+)*")]
    private static partial Regex DottedName();
}
