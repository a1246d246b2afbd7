using KvStore.Shared.Platform;
using PrettyPrompt;
using PrettyPrompt.Completion;
using PrettyPrompt.Consoles;
using PrettyPrompt.Documents;

namespace KvStore.Cli.Interactive;

/// <summary>Reads the lines of a shell from a terminal, with history and completion.</summary>
internal sealed class LineEditor(ShellSession session) : PromptCallbacks
{
    public const string HistoryVariable = "KVCTL_HISTORY";

    public async IAsyncEnumerable<string> ReadAsync(CliConsole console)
    {
        await using var prompt = new Prompt(OpenHistory(console), this,
            configuration: new PromptConfiguration(prompt: "kvctl> "));
        // Read on another thread, because the prompt blocks while it waits for a key. After Ctrl-C the result is not a
        // success, so the line is discarded and the prompt is shown again.
        while (true)
            if (await Task.Run(prompt.ReadLineAsync) is { IsSuccess: true } result)
                foreach (var line in result.Text.Split('\n')) yield return line;
    }

    protected override IEnumerable<(KeyPressPattern Pattern, KeyPressCallbackAsync Callback)> GetKeyPressCallbacks() =>
    [
        (new KeyPressPattern(ConsoleModifiers.Control, ConsoleKey.D), (text, _, _) =>
            Task.FromResult(text.Length == 0 ? new KeyPressCallbackResult("exit", output: null) : null)),
    ];

    /// <summary>Makes Tab insert the text that all completions share, or else open the menu of completions.</summary>
    protected override async Task<KeyPress> TransformKeyPressAsync(string text, int caret, KeyPress keyPress,
        CancellationToken cancellationToken)
    {
        if (keyPress.ConsoleKeyInfo.Key != ConsoleKey.Tab) return keyPress;
        var found = await session.CompleteAsync(text[..caret], cancellationToken);
        var typed = Completer.Split(text[..caret]).Last;
        var shared = found is [] ? typed : found is [var only] ? only + (only.EndsWith('/') ? "" : " ")
            : found.Aggregate((left, right) => left[..left.AsSpan().CommonPrefixLength(right)]);
        // Translate Tab into a key that the prompt library handles: Shift-Insert inserts the given text, and Ctrl-Space
        // opens the completion menu.
        return shared.Length > typed.Length || found is []
            ? new KeyPress(new('\0', ConsoleKey.Insert, shift: true, alt: false, control: false),
                shared[typed.Length..])
            : new KeyPress(new('\0', ConsoleKey.Spacebar, shift: false, alt: false, control: true));
    }

    protected override Task<bool> ShouldOpenCompletionWindowAsync(string text, int caret, KeyPress keyPress,
        CancellationToken cancellationToken) => Task.FromResult(false);

    protected override Task<TextSpan> GetSpanToReplaceByCompletionAsync(string text, int caret,
        CancellationToken cancellationToken) =>
        Task.FromResult(TextSpan.FromBounds(caret - Completer.Split(text[..caret]).Last.Length, caret));

    protected override async Task<IReadOnlyList<CompletionItem>> GetCompletionItemsAsync(string text, int caret,
        TextSpan spanToBeReplaced, CancellationToken cancellationToken) =>
        [.. (await session.CompleteAsync(text[..caret], cancellationToken)).Select(word => new CompletionItem(word))];

    /// <summary>
    /// Returns the history file that the user has named, or null for none. Lines contain keys and values, which an
    /// encrypted cluster stores nowhere in plain text, so there is no default file and a new file is private.
    /// </summary>
    public static string? OpenHistory(CliConsole console)
    {
        if (console.Environment(HistoryVariable) is not { Length: > 0 } path) return null;

        try
        {
            PrivateFiles.CreateIfMissing(path);
            return path;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            console.Error.WriteLine($"kvctl: the history will not be saved; check ${HistoryVariable}. {e.Message}");
            return null;
        }
    }
}
