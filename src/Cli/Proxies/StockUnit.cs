using System.Text.RegularExpressions;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>The unit that the package of HAProxy or PgBouncer has installed.</summary>
/// <param name="IsRunning">Whether it has a process.</param>
/// <param name="IsEnabled">Whether it starts at boot.</param>
/// <param name="ReadsGeneratedFiles">Whether its process was started with the files of <c>proxy setup</c>.</param>
/// <param name="User">Its user, or empty.</param>
/// <param name="Configuration">What it serves besides the generated files.</param>
internal sealed record StockUnit(bool IsRunning, bool IsEnabled, bool ReadsGeneratedFiles, string User, StockConfiguration Configuration)
{
    /// <summary>Whether the unit holds its ports now, or will after a reboot.</summary>
    public bool IsActive => IsRunning || IsEnabled;

    public static async Task<StockUnit> InspectAsync(ProxyProgram program, CancellationToken cancellation)
    {
        string[] shown = !AgentService.HasSystemd ? [] : (await ProxyProgram.SystemctlAsync(
            ["show", "--property=MainPID,UnitFileState,User,FragmentPath,DropInPaths", program.Name], cancellation)).Split('\n');
        string Value(string key) => shown.FirstOrDefault(line => line.StartsWith($"{key}=", StringComparison.Ordinal))?[(key.Length + 1)..] ?? "";
        bool IsGenerated(string path) => path.StartsWith(program.Directory, StringComparison.Ordinal);

        string[]? arguments = Value("MainPID") is { Length: > 0 } id ? DurableFile.TryRead($"/proc/{id}/cmdline")?.Split('\0') : null;
        IEnumerable<string> named = (arguments ?? []).Where((argument, index) => index > 0 && !IsGenerated(argument)
            && (arguments![index - 1] == "-f" || argument.EndsWith(program.Suffix, StringComparison.Ordinal)));
        IEnumerable<string> files = program.StockPaths.Union(named)
            .SelectMany(path => Directory.Exists(path) ? Directory.GetFiles(path, "*" + program.Suffix) : [path]);
        StockConfiguration configuration = program.Read(string.Join('\n', files.Select(DurableFile.TryRead)));

        // Without a process, nothing shows which files a customized unit would read.
        bool isCustomized = Value("DropInPaths").Split(' ').Append(Value("FragmentPath"))
                .Any(path => path.StartsWith("/etc/", StringComparison.Ordinal) && path != program.DropIn)
            || Regex.IsMatch($"{DurableFile.TryRead($"/etc/default/{program.Name}")}\n{DurableFile.TryRead($"/etc/sysconfig/{program.Name}")}",
                @"(?m)^\s*CONFIG=");
        return new(arguments is not null, Value("UnitFileState") == "enabled", arguments?.Any(IsGenerated) == true, Value("User"),
            configuration with { IsUsed = configuration.IsUsed || (arguments is null && isCustomized) });
    }
}
