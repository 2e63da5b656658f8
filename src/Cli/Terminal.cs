using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;

namespace Patroni.Raft.Cli;

/// <summary>Where a command reads and writes; questions have patronictl's form.</summary>
/// <param name="input">Answers.</param>
/// <param name="output">Results and questions.</param>
/// <param name="error">Errors and warnings.</param>
/// <param name="interactive">Whether a human sees the output as it is written; else it is plain text for a file or program.</param>
/// <param name="colors">Whether text may carry colors.</param>
public sealed class Terminal(TextReader input, TextWriter output, TextWriter error, bool interactive, bool colors = false)
{
    private const string ClearScreen = "\u001b[2J\u001b[1;1H";

    private bool drawn;

    /// <summary>The process's own streams.</summary>
    public static Terminal Process { get; } = new(new StandardInput(), Console.Out, Console.Error, !Console.IsOutputRedirected, MayColor());

    /// <summary>Answers, and files given as -.</summary>
    public TextReader Input { get; } = input;

    /// <summary>Results.</summary>
    public TextWriter Output { get; } = output;

    /// <summary>Errors and warnings.</summary>
    public TextWriter Error { get; } = error;

    /// <summary>Whether the program was called as <c>patronictl</c>.</summary>
    public bool IsPatronictl { get; set; }

    /// <summary>Whether a script may parse the output as Patroni's.</summary>
    public bool PrintsAsPatroni => IsPatronictl && !interactive;

    /// <summary>Text that Patroni does not print.</summary>
    public TextWriter Notes => PrintsAsPatroni ? Error : Output;

    /// <summary>A human sees the output as it is written.</summary>
    public bool IsInteractive => interactive;

    /// <summary>Text may carry colors: a terminal that can, and NO_COLOR is not set.</summary>
    public bool HasColors => colors;

    /// <summary>Says what went wrong, or may. Of a program that a service manager started, the journal learns how bad it is.</summary>
    public void Complain(LogLevel level, string sentence)
    {
        if (ReferenceEquals(this, Process)) StandardError.Process.Write(level, sentence);
        else Error.WriteLine(sentence);
    }

    /// <summary>Asks for a text; an empty answer takes the default, or asks again without one.</summary>
    /// <exception cref="CliException">The input ended.</exception>
    public string Prompt(string question, string? fallback)
    {
        while (true)
        {
            using var interrupt = Ask(fallback is null ? $"{question}: " : $"{question} [{fallback}]: ");
            var answer = ReadLine();
            if (answer.Length > 0 || fallback is not null)
            {
                return answer.Length == 0 ? fallback! : answer;
            }
        }
    }

    /// <summary>Asks for a text that must not be seen.</summary>
    /// <exception cref="CliException">The input ended.</exception>
    public string PromptHidden(string question)
    {
        if (Input is not StandardInput || Console.IsInputRedirected)
        {
            return Prompt(question, null);
        }

        while (true)
        {
            using var interrupt = Ask($"{question}: ");
            var answer = ReadHidden();
            Output.WriteLine();
            if (answer.Length > 0)
            {
                return answer;
            }
        }
    }

    /// <summary>Asks yes or no; an empty answer is no.</summary>
    /// <exception cref="CliException">The input ended.</exception>
    public bool Confirm(string question)
    {
        while (true)
        {
            using var interrupt = Ask($"{question} [y/N]: ");
            switch (ReadLine().Trim().ToLowerInvariant())
            {
                case "y" or "yes":
                    return true;
                case "n" or "no" or "":
                    return false;
                default:
                    Output.WriteLine("Error: invalid input");
                    break;
            }
        }
    }

    /// <summary>
    /// Shows a text in the place of the last one: over it on a terminal, without the flicker of an empty screen; below it elsewhere.
    /// </summary>
    public void Redraw(string text) => Redraw(text, onEmptyScreen: false);

    /// <summary>The same; on an empty screen when what stands there is not the last text, as after a change of the window's size.</summary>
    public void Redraw(string text, bool onEmptyScreen)
    {
        drawn &= !onEmptyScreen;
        if (interactive)
        {
            // Each line is cut behind its new end, and the screen below the last one.
            text = (drawn ? "\u001b[H" : ClearScreen) + text.Replace("\n", "\u001b[K\n", StringComparison.Ordinal) + "\u001b[J";
            drawn = true;
        }

        Output.Write(text);
        Output.Flush();
    }

    private static bool MayColor() => !Console.IsOutputRedirected
        && string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR")) && Environment.GetEnvironmentVariable("TERM") is not (null or "" or "dumb");

    /// <summary>
    /// Shows a question. Whoever answers as soon as it stands there must be heard as later: so the terminal gives its keys to this program before that, and
    /// echoes nothing itself. Else a password would be shown, and Ctrl-C or Ctrl-D not be what ends the question.
    /// </summary>
    private PosixSignalRegistration? Ask(string question)
    {
        var interrupt = Interruptible();
        if (Input is StandardInput && !Console.IsInputRedirected)
        {
            // To look for a key changes the modes of the terminal as reading one does, and they stay so until the program ends.
            _ = Console.KeyAvailable;
        }

        Output.Write(question);
        Output.Flush();
        return interrupt;
    }

    private string ReadLine()
    {
        if (Input.ReadLine() is { } line)
        {
            return line;
        }

        Output.WriteLine();
        throw new CliAbortedException();
    }

    // Ctrl-C at a question ends like the end of the input does.
    private PosixSignalRegistration? Interruptible() => Input is not StandardInput ? null : PosixSignalRegistration.Create(PosixSignal.SIGINT, _ =>
    {
        Output.WriteLine();
        Error.WriteLine("Aborted!");
        Environment.Exit(1);
    });

    private string ReadHidden()
    {
        var text = "";
        while (true)
        {
            var key = Console.ReadKey(intercept: true);
            switch (key.Key)
            {
                case ConsoleKey.Enter:
                    return text;
                case ConsoleKey.Backspace:
                    text = text.Length > 0 ? text[..^1] : text;
                    break;
                case ConsoleKey.D when key.Modifiers == ConsoleModifiers.Control && text.Length == 0:
                    Output.WriteLine();
                    throw new CliAbortedException();
                default:
                    text += key.KeyChar >= ' ' ? key.KeyChar : "";
                    break;
            }
        }
    }

    // Opened when the first question is asked: to look at a list must not change the modes of the terminal.
    private sealed class StandardInput : TextReader
    {
        private readonly Lazy<TextReader> reader = new(static () => new StreamReader(Console.OpenStandardInput()));

        public override int Peek() => reader.Value.Peek();

        public override int Read() => reader.Value.Read();

        public override int Read(char[] buffer, int index, int count) => reader.Value.Read(buffer, index, count);

        public override string? ReadLine() => reader.Value.ReadLine();

        public override string ReadToEnd() => reader.Value.ReadToEnd();
    }
}
