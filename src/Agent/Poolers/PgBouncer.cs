using System.Collections.Immutable;
using System.Diagnostics;
using System.Net.Sockets;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>What became of an order to a PgBouncer.</summary>
public enum PgBouncerOutcome
{
    /// <summary>It was carried out.</summary>
    Done,
    /// <summary>It was refused, by someone who let us in.</summary>
    Refused,
    /// <summary>We were not let in.</summary>
    LockedOut,
    /// <summary>It did not come to its end in time.</summary>
    Unfinished,
    /// <summary>Nothing listens there.</summary>
    Absent,
    /// <summary>Its host does not answer.</summary>
    Unreachable,
}

/// <summary>The answer to an order.</summary>
/// <param name="Outcome">What became of it.</param>
/// <param name="Text">What it said: rows, or why not.</param>
public sealed record PgBouncerAnswer(PgBouncerOutcome Outcome, string Text);

/// <summary>A database of a PgBouncer.</summary>
/// <param name="Name">Under which name clients ask for it.</param>
/// <param name="Host">Where it is: a name, an address, or the directory of a unix socket; empty for the usual one.</param>
/// <param name="Port">Its port.</param>
public sealed record PooledDatabase(string Name, string Host, int Port)
{
    /// <summary>Whether clients of this one database are held back.</summary>
    public bool IsPaused { get; init; }
}

/// <summary>
/// The admin console of one PgBouncer. It speaks the simple protocol only, which Npgsql does not; psql does, and logs in by every way that libpq has.
/// </summary>
/// <param name="address">Where it is.</param>
/// <param name="user">One of its <c>admin_users</c>.</param>
/// <param name="psql">The path of psql.</param>
/// <param name="secondName">Another administrator, which may have the user's password during a password change.</param>
public sealed class PgBouncer(PostgresAddress address, Credentials user, string psql, string? secondName = null)
{
    private const string Console = "pgbouncer", ShowConfig = "SHOW CONFIG", ShowDatabases = "SHOW DATABASES";
    private const int LostConnection = 2;
    private static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(2), AnswerLimit = TimeSpan.FromSeconds(5);

    /// <summary>The console of one of a node's poolers.</summary>
    public static PgBouncer At(PoolerSettings settings, PostgresAddress host, string psql) => new(host, settings.UserOf(host), psql,
        settings.Managed.TryGetValue(host, out Credentials? role) ? PoolerRoles.SecondNameOf(role.Username) : null);

    /// <summary>The server sessions that serve a client now. One command lists both sides, so the pairs are consistent.</summary>
    public async Task<(PgBouncerAnswer Answer, ImmutableArray<PooledSession> Sessions)> ReadSessionsAsync(CancellationToken cancellation)
    {
        PgBouncerAnswer answer = await OrderAsync(["SHOW SOCKETS"], AnswerLimit, cancellation);
        return (answer, answer.Outcome == PgBouncerOutcome.Done ? PooledSession.Parse(answer.Text) : []);
    }

    /// <summary>The databases that it has, when it answers and the user may pause them.</summary>
    public async Task<(PgBouncerAnswer Answer, ImmutableArray<PooledDatabase> Databases)> ReadDatabasesAsync(CancellationToken cancellation)
    {
        PgBouncerAnswer answer = await OrderAsync([ShowConfig, ShowDatabases], AnswerLimit, cancellation);
        if (answer.Outcome != PgBouncerOutcome.Done) return (answer, []);
        // Its stats_users can log in too. With auth_type = any, every user is an administrator.
        return Setting(answer, "admin_users") is { } admins && Setting(answer, "auth_type") != "any"
            && !admins.Split([',', ' ']).Contains(user.Username)
            ? (new(PgBouncerOutcome.Refused, "the user is not in admin_users"), [])
            : (answer, ParseDatabases(answer.Text));
    }

    /// <summary>
    /// Lets no client begin anything, waits until the last has ended its transaction, and closes the connections to PostgreSQL. Clients are held back from the
    /// beginning on, also when one of them does not come to its end.
    /// </summary>
    /// <param name="databases">Whose clients; all when empty.</param>
    /// <param name="limit">How long transactions may take.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public async Task<PgBouncerAnswer> PauseAsync(ImmutableArray<string> databases, TimeSpan limit, CancellationToken cancellation)
    {
        long endsMs = BootClock.NowMs + (long)(limit + AnswerLimit).TotalMilliseconds;
        // What is paused as a whole refuses to be paused once more, and is asked to go on first; whether it was does not matter.
        PgBouncerAnswer answer = await OrderAsync(databases.IsEmpty ? [ShowConfig, "RESUME", "PAUSE"] : [ShowConfig, .. databases.Select(Pause)], limit,
            cancellation, stopsAtError: !databases.IsEmpty);
        return SharesPort(answer)
            ? await SharedPortSweep.Pause.RunAsync(() => PauseSiblingAsync(databases, limit, cancellation), () => BootClock.NowMs > endsMs)
            : answer;
    }

    /// <summary>
    /// Makes PgBouncer forget what it announces to new clients, such as the server's version. Use this only during a
    /// pause, because it also aborts logins to the server.
    /// </summary>
    /// <param name="databases">The databases; all when empty.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public Task<PgBouncerAnswer> ForgetServerAsync(ImmutableArray<string> databases, CancellationToken cancellation) =>
        OrderAsync(databases.IsEmpty ? ["RECONNECT"] : [.. databases.Select(static name => $"RECONNECT {Quote(name)}")], AnswerLimit, cancellation);

    private async Task<(PgBouncerAnswer Answer, bool Changed)> PauseSiblingAsync(ImmutableArray<string> databases, TimeSpan limit,
        CancellationToken cancellation)
    {
        if (databases.IsEmpty)
        {
            // A process that this sweep has paused already refuses the command.
            PgBouncerAnswer whole = await OrderAsync(["PAUSE"], limit, cancellation);
            return (IgnoreRefusal(whole), whole.Outcome == PgBouncerOutcome.Done);
        }
        PgBouncerAnswer answer = await OrderAsync([ShowDatabases, .. databases.Select(Pause)], limit, cancellation, stopsAtError: true);
        return (answer, ParseDatabases(answer.Text).Count(one => one.IsPaused && databases.Contains(one.Name)) < databases.Distinct().Count());
    }

    /// <summary>
    /// Lets the clients of this cluster go on, whoever held them back: the node that did may have named other databases of it. Those of another cluster may
    /// wait for a switchover of their own. Who held none back refuses it, and that is as good.
    /// </summary>
    /// <param name="databases">Whose clients wait as far as is known, beside those of a pause of the whole; all when empty.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <param name="isObsolete">Whether a newer switchover has begun, whose clients must stay paused.</param>
    public async Task<PgBouncerAnswer> ResumeAsync(ImmutableArray<string> databases, CancellationToken cancellation, Func<bool>? isObsolete = null)
    {
        (PgBouncerAnswer answer, _) = await ResumeProcessAsync(databases, cancellation);
        return SharesPort(answer)
            ? await SharedPortSweep.Resume.RunAsync(() => ResumeProcessAsync(databases, cancellation), isObsolete ?? (static () => false))
            : answer;
    }

    private async Task<(PgBouncerAnswer Answer, bool Changed)> ResumeProcessAsync(ImmutableArray<string> databases, CancellationToken cancellation)
    {
        PgBouncerAnswer answer = await OrderAsync([ShowConfig, "RESUME", .. databases.Select(Resume), ShowDatabases], AnswerLimit, cancellation);
        if (answer.Outcome != PgBouncerOutcome.Done || StillHeld(ParseDatabases(answer.Text), databases) is not { IsEmpty: false } left)
        {
            // psql prints the command tag of each RESUME that succeeded.
            return (IgnoreRefusal(answer), answer.Text.Split('\n').Contains("RESUME"));
        }
        PgBouncerAnswer rest = IgnoreRefusal(await OrderAsync(left, AnswerLimit, cancellation));
        return (rest.Outcome == PgBouncerOutcome.Done ? answer : rest, true);
    }

    private static PgBouncerAnswer IgnoreRefusal(PgBouncerAnswer answer) =>
        answer.Outcome == PgBouncerOutcome.Refused ? answer with { Outcome = PgBouncerOutcome.Done } : answer;

    private static bool SharesPort(PgBouncerAnswer answer) => answer.Outcome == PgBouncerOutcome.Done && Setting(answer, "so_reuseport") == "1";

    /// <summary>A value from the rows of SHOW CONFIG; null when the answer has no such row.</summary>
    private static string? Setting(PgBouncerAnswer answer, string key) =>
        answer.Text.Split('\n').FirstOrDefault(line => line.StartsWith(key + "\t", StringComparison.Ordinal))?.Split('\t')[1];

    /// <summary>Orders for those that wait yet and lead where the named ones do: one address is one cluster's.</summary>
    private static ImmutableArray<string> StillHeld(ImmutableArray<PooledDatabase> all, ImmutableArray<string> named)
    {
        HashSet<(string, int)> own = [.. all.Where(one => named.IsEmpty || named.Contains(one.Name)).Select(static one => (one.Host, one.Port))];
        return [.. all.Where(one => one.IsPaused && own.Contains((one.Host, one.Port))).Select(static one => Resume(one.Name))];
    }

    private static string Pause(string database) => $"PAUSE {Quote(database)}";

    private static string Resume(string database) => $"RESUME {Quote(database)}";

    /// <summary>Reads the rows of SHOW DATABASES; which columns there are depends on the version.</summary>
    internal static ImmutableArray<PooledDatabase> ParseDatabases(string text)
    {
        string[][] rows = [.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split('\t'))
            .SkipWhile(static row => row[0] != "name")];
        if (rows is not [var columns, .. var databases]) return [];
        (int host, int port, int paused) = (Array.IndexOf(columns, "host"), Array.IndexOf(columns, "port"), Array.IndexOf(columns, "paused"));
        if (host < 0 || port < 0) return [];
        return
        [
            .. databases.Where(row => row.Length == columns.Length && row[0] != Console && int.TryParse(row[port], out _))
                .Select(row => new PooledDatabase(row[0], row[host], int.Parse(row[port])) { IsPaused = paused >= 0 && row[paused] == "1" }),
        ];
    }

    private async Task<PgBouncerAnswer> OrderAsync(ImmutableArray<string> orders, TimeSpan limit, CancellationToken cancellation, bool stopsAtError = false)
    {
        if (await Route.ConnectAsync(address, ConnectLimit, cancellation) is { } failure)
            return new(failure == SocketError.ConnectionRefused ? PgBouncerOutcome.Absent : PgBouncerOutcome.Unreachable,
                $"cannot connect to {address}: {ErrorText.Of(failure)}");
        string[] arguments =
        [
            "-X", "-w", "-A", "-F", "\t", "-P", "footer=off", "-v", $"ON_ERROR_STOP={(stopsAtError ? 1 : 0)}",
            .. orders.SelectMany(static order => new[] { "-c", order }),
        ];
        ToolResult result = await RunAsync(arguments, limit, cancellation);
        if (result.IsSuccess) return new(PgBouncerOutcome.Done, result.Output);
        return new(
            result.Exit is null
                ? PgBouncerOutcome.Unfinished
                : result.Exit.Value.Code == LostConnection ? PgBouncerOutcome.LockedOut : PgBouncerOutcome.Refused, result.Describe());
    }

    /// <summary>Tries each login until one is accepted. If none is, returns the result of the first.</summary>
    private async Task<ToolResult> RunAsync(string[] arguments, TimeSpan limit, CancellationToken cancellation)
    {
        string?[] passwords = user.SecondPassword is null ? [user.Password] : [user.Password, user.SecondPassword];
        string[] names = secondName is null ? [user.Username] : [user.Username, secondName];
        ToolResult? first = null;
        foreach (Credentials login in from name in names from password in passwords select user with { Username = name, Password = password })
        {
            List<KeyValuePair<string, string>> conninfo = Conninfo.Pairs(address, login, Console, null, int.MaxValue);
            conninfo.Add(new("connect_timeout", $"{QueryTimeout.LoginSeconds}"));
            long began = Stopwatch.GetTimestamp();
            ToolResult result = await Psql.RunAsync(psql, ["-d", Conninfo.Format(conninfo), .. arguments], login.Password, limit, cancellation);
            if (result.Exit?.Code != LostConnection) return result;
            first ??= result;
            // A hung PgBouncer would take as long for every other login.
            if (Stopwatch.GetElapsedTime(began) >= QueryTimeout.Login - TimeSpan.FromSeconds(1)) break;
        }
        return first!;
    }

    private static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}
