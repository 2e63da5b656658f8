using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Migration;

/// <summary>The systemd unit that runs Patroni with one configuration. Debian has both <c>patroni</c> and <c>patroni@VERSION-NAME</c>.</summary>
/// <param name="Name">The name, without <c>.service</c>.</param>
/// <param name="StopsPostgres">Whether a stop of the unit also ends the PostgreSQL that Patroni has started.</param>
internal sealed record PatroniUnit(string Name, bool StopsPostgres)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly char[] Separators = [' ', ';', '=', '"', '\''];

    /// <summary>Asks systemd. Null if no unit names the file, or if systemd does not answer.</summary>
    public static async Task<PatroniUnit?> FindAsync(string file, CancellationToken cancellation)
    {
        if (!AgentService.HasSystemd) return null;
        ToolResult shown = await HostProgram.RunAsync("systemctl",
            ["show", "--all", "--property=Id,ActiveState,ExecStart,Environment,KillMode", "--", "*patroni*.service"], Limit, cancellation);
        return shown.IsSuccess ? Parse(shown.Output, file) : null;
    }

    /// <summary>Debian's config.yml is often a link to the file of an instance, so the active unit comes first.</summary>
    internal static PatroniUnit? Parse(string shown, string file) =>
    (
        from unit in shown.Split("\n\n")
        let values = unit.Split('\n').Select(static line => line.Split('=', 2)).ToLookup(static pair => pair[0], static pair => pair[^1])
        where values["ExecStart"].Concat(values["Environment"]).SelectMany(static text => text.Split(Separators))
            .Any(word => word.StartsWith('/') && Resolve(word) == Resolve(file))
        orderby values["ActiveState"].Contains("active") descending
        select new PatroniUnit(Path.GetFileNameWithoutExtension(values["Id"].First()), values["KillMode"].First() is not ("process" or "none"))
    ).FirstOrDefault();

    private static string Resolve(string path) =>
        (File.Exists(path) ? new FileInfo(path).ResolveLinkTarget(returnFinalTarget: true)?.FullName : null) ?? Path.GetFullPath(path);
}
