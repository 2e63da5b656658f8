using System.Diagnostics;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>The user's editor on a temporary file. What was typed is not thrown away when it cannot be used.</summary>
internal sealed class ConfigEditor : IDisposable
{
    private readonly string directory = Directory.CreateTempSubdirectory("patroni-raft-").FullName;
    private readonly string file;
    private bool keep;

    /// <summary>For a cluster's configuration.</summary>
    public ConfigEditor(string scope) => file = Path.Combine(directory, scope.Replace('/', '_') + "-config.yaml");

    /// <summary>Lets the user edit, and reads the result.</summary>
    /// <exception cref="CliException">There is no editor, it failed, or the text is no configuration.</exception>
    public async Task<SettingMap> EditAsync(SettingMap before, CancellationToken cancellation)
    {
        await File.WriteAllTextAsync(file, YamlText.Block(before), cancellation);
        var start = Command();
        try
        {
            using var process = Process.Start(start) ?? throw new CliException($"Cannot start the editor {start.FileName}. Check EDITOR.");
            await process.WaitForExitAsync(cancellation);
            if (process.ExitCode != 0)
            {
                throw new CliException($"Editor exited with return code {process.ExitCode}");
            }
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            throw new CliException($"Cannot start the editor {start.FileName}: "
                + $"{new System.ComponentModel.Win32Exception(e.NativeErrorCode).Message}. Check EDITOR.");
        }

        try
        {
            return ConfigChanges.Read(file, TextReader.Null);
        }
        catch (CliException e)
        {
            throw new CliException(e.Message + Keep());
        }
    }

    /// <summary>Leaves the text behind, and says where.</summary>
    public string Keep()
    {
        keep = true;
        return $"\nYour edits are saved in {file}";
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (!keep)
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    // A value that is no file is a command line, as git and crontab take it: EDITOR="code --wait".
    private ProcessStartInfo Command()
    {
        static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
        var editor = Variable("EDITOR") ?? Variable("VISUAL") ?? new[] { "/usr/bin/editor", "/usr/bin/vi", "/bin/vi" }.FirstOrDefault(File.Exists)
            ?? throw new CliException("EDITOR environment variable is not set. editor or vi are not available");
        return editor.Contains(' ') && !File.Exists(editor)
            ? new ProcessStartInfo("/bin/sh") { ArgumentList = { "-c", $"exec {editor} \"$1\"", "sh", file }, UseShellExecute = false }
            : new ProcessStartInfo(editor) { ArgumentList = { file }, UseShellExecute = false };
    }
}
