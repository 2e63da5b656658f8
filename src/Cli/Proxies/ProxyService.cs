using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>The systemd service that runs the generated files of one program.</summary>
/// <param name="Program">The program.</param>
/// <param name="Stock">The unit of its package.</param>
/// <param name="IsShared">Whether that unit runs the files, as version 0.5.0 arranged it. Otherwise they have their own unit.</param>
internal sealed record ProxyService(ProxyProgram Program, StockUnit Stock, bool IsShared)
{
    public string Unit => IsShared ? Program.Name : Program.OwnUnit;

    /// <summary>The user of PgBouncer's package: postgres on Debian, and pgbouncer on RHEL.</summary>
    public string User => Stock.User.Length > 0 ? Stock.User : Account.Find("pgbouncer")?.Name ?? "postgres";

    /// <summary>The files that the unit needs besides those of the clusters.</summary>
    public GeneratedFile[] Files => IsShared ? []
        : Program == ProxyProgram.Haproxy ? [ProxyUnits.HaproxyGlobal(Program.Directory), ProxyUnits.Haproxy()]
        : [ProxyUnits.PgBouncer(User)];

    /// <summary>Whether a generated file has changed since the last load. Only the operator loads the operator's files.</summary>
    public bool HasUnloadedFiles => DurableFile.TryRead(LoadedFile)?.Split('\n')[0] != Digests().Split('\n')[0];

    /// <summary>Has the digests of the files that the service has last loaded. A failed run thus leaves its reload due.</summary>
    private string LoadedFile => Path.Combine(Program.Directory, ".loaded");

    /// <param name="program">The program.</param>
    /// <param name="wantsOwnUnit">Whether a proxy from version 0.5.0 leaves the package's unit.</param>
    /// <param name="cancellation">Ends the work.</param>
    public static async Task<ProxyService> FindAsync(ProxyProgram program, bool wantsOwnUnit, CancellationToken cancellation)
    {
        StockUnit stock = await StockUnit.InspectAsync(program, cancellation);
        bool hasOwnUnit = File.Exists($"{ProxyUnits.Directory}/{program.OwnUnit}.service");
        return new(program, stock,
            !wantsOwnUnit && !hasOwnUnit && File.Exists(program.DropIn) && (stock.ReadsGeneratedFiles || !stock.IsRunning));
    }

    /// <summary>Starts the service. A running service is reloaded if a file has changed, which keeps its sessions.</summary>
    /// <exception cref="CliException">systemd refuses.</exception>
    public async Task ApplyAsync(Terminal terminal, CancellationToken cancellation)
    {
        if (!IsShared) DurableFile.Delete(Program.DropIn);
        await ProxyProgram.SystemctlAsync(["daemon-reload"], cancellation);
        if (!IsShared) await LeaveStockUnitAsync(terminal, cancellation);
        await ProxyProgram.SystemctlAsync(["enable", Unit], cancellation);

        string digests = Digests();
        bool isRunning = await IsRunningAsync(cancellation);
        if (isRunning && DurableFile.TryRead(LoadedFile) == digests) return;
        await ProxyProgram.SystemctlAsync([isRunning ? "reload" : "restart", Unit], cancellation);
        DurableFile.Write(LoadedFile, digests);
        terminal.Output.WriteLine($"{(isRunning ? "Reloaded" : "Started")} the service {Unit}.");
    }

    /// <summary>Reloads a running service. A stopped one reads the files at its start.</summary>
    /// <param name="confirm">Throws if the service does not run the new files. The reload then stays due.</param>
    /// <param name="terminal">Receives the result.</param>
    /// <param name="cancellation">Ends the work.</param>
    /// <exception cref="CliException">systemd refuses.</exception>
    public async Task ReloadAsync(Func<Task> confirm, Terminal terminal, CancellationToken cancellation)
    {
        string digests = Digests();
        if (await IsRunningAsync(cancellation))
        {
            await ProxyProgram.SystemctlAsync(["reload", Unit], cancellation);
            await confirm();
            terminal.Output.WriteLine($"Reloaded the service {Unit}.");
        }
        DurableFile.Write(LoadedFile, digests);
    }

    private async Task<bool> IsRunningAsync(CancellationToken cancellation) =>
        (await ProxyProgram.SystemctlAsync(["show", "--property=MainPID", "--value", Unit], cancellation)).Trim() != "0";

    private async Task LeaveStockUnitAsync(Terminal terminal, CancellationToken cancellation)
    {
        if (Stock is { IsActive: true, Configuration.IsUsed: false })
        {
            await ProxyProgram.SystemctlAsync(["disable", "--now", Program.Name], cancellation);
            terminal.Output.WriteLine($"Disabled the service {Program.Name}, which serves nothing else.");
        }
        else if (Stock.ReadsGeneratedFiles)
        {
            // A reload would keep the command line, and with it the ports of the proxy.
            await ProxyProgram.SystemctlAsync(["restart", Program.Name], cancellation);
            terminal.Output.WriteLine($"Restarted the service {Program.Name} without the files of the proxy.");
        }
    }

    /// <summary>One line for the generated files, and one for the operator's files, such as local.ini.</summary>
    private string Digests()
    {
        ILookup<bool, string> texts = Directory.GetFiles(Program.Directory).Order(StringComparer.Ordinal)
            .Where(path => path != LoadedFile && !path.EndsWith(ProxyPlan.Suffix, StringComparison.Ordinal))
            .Select(static path => DurableFile.TryRead(path) ?? "").ToLookup(GeneratedFile.HasHeading);
        return $"{StableHash.Of(string.Concat(texts[true])):x8}\n{StableHash.Of(string.Concat(texts[false])):x8}\n";
    }
}
