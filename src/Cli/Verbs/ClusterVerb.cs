using System.CommandLine;
using System.Globalization;
using Patroni.Raft.Api.Handover;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>What most verbs share.</summary>
internal static class ClusterVerb
{
    public static Argument<string?> ClusterName() => new("CLUSTER_NAME") { Description = "Name of the cluster", Arity = ArgumentArity.ZeroOrOne };

    public static Argument<string> RequiredClusterName() => new("CLUSTER_NAME") { Description = "Name of the cluster" };

    public static Argument<string[]> MemberNames() =>
        new("MEMBER_NAMES") { Description = "Names of the members", Arity = ArgumentArity.ZeroOrMore };

    /// <summary>patronictl's option for Citus. Refused rather than ignored: whoever names a group does not mean all members.</summary>
    public static Option<int?> Group()
    {
        var group = Values.Integer("--group", "Citus group");
        group.Hidden = true;
        group.Validators.Add(static result => result.AddError("Citus clusters are not supported. Omit --group."));
        return group;
    }

    public static Option<string?> Site() => new("--site") { Description = "Filter members by site" };

    public static Option<bool> Force() => new("--force") { Description = "Do not ask for confirmation at any point" };

    /// <summary>Now, as patronictl writes it before an answer: local, five digits of a second.</summary>
    public static string Timestamp() => DateTime.Now.ToString("yyyy-MM-dd HH:mm:ss.fffff", CultureInfo.InvariantCulture);

    public static void PrintMembers(ClusterView view, Terminal terminal) =>
        terminal.Output.Write(MemberTable.Render(view, terminal, MemberFormat.Pretty));

    /// <summary>Opens the cluster, reads it, and refuses another cluster's name.</summary>
    public static async Task<(ClusterClient Cluster, ClusterView View)> OpenAsync(ClientOptionSet client, ParseResult parsed, string? name,
        CancellationToken cancellation)
    {
        var cluster = client.Open(parsed);
        try
        {
            var view = await cluster.ReadAsync(cancellation);
            ClusterClient.CheckName(name, view);
            return (cluster, view);
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Opens the cluster for a command with <c>[CLUSTER_NAME] [MEMBER_NAMES]...</c>, whose first word may be a member.</summary>
    public static async Task<(ClusterClient Cluster, ClusterView View, string[] Members)> OpenAsync(
        ClientOptionSet client, ParseResult parsed, string? first, string[]? rest, CancellationToken cancellation)
    {
        var (cluster, view) = await OpenAsync(client, parsed, null, cancellation);
        if (first is not null && first != view.Scope && view.All.Any(member => member.Name == first)) return (cluster, view, [first, .. rest ?? []]);
        try
        {
            ClusterClient.CheckName(first, view);
            return (cluster, view, rest ?? []);
        }
        catch (CliException)
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Refuses another cluster's name, for a command that otherwise need not read the cluster.</summary>
    public static async Task CheckNameAsync(ClientOptionSet client, ParseResult parsed, string? name, CancellationToken cancellation)
    {
        if (name is not null) (await OpenAsync(client, parsed, name, cancellation)).Cluster.Dispose();
    }

    /// <summary>An argument with one name, which the cluster's name may precede. See <see cref="Split"/>.</summary>
    public static Argument<string[]> AfterClusterName(string name, string description) => new(name)
    { HelpName = $"[CLUSTER_NAME] {name}", Description = description, Arity = new(1, 2) };

    /// <summary>The words of an <see cref="AfterClusterName"/> argument.</summary>
    public static (string? Cluster, string Name) Split(string[]? words) => (words!.Length > 1 ? words[0] : null, words[^1]);

    /// <summary>A time as patronictl reads it, local without a time zone; null or "now" is now.</summary>
    /// <exception cref="CliException">It cannot be read.</exception>
    public static DateTimeOffset? Scheduled(string? text)
    {
        if (string.IsNullOrEmpty(text) || text == "now")
        {
            return null;
        }

        // A local time at either end of the calendar may have no time in UTC.
        return WrittenTime.Parse(text, DateTimeOffset.Now) is { } written
            && (written.Offset is not null || (written.Local.Date != DateTime.MinValue && written.Local.Date != DateTime.MaxValue.Date))
            ? new DateTimeOffset(written.Local, written.Offset ?? TimeZoneInfo.Local.GetUtcOffset(written.Local))
            : throw new CliException($"Unable to parse scheduled timestamp ({text}). It should be in an unambiguous format (e.g. ISO 8601)");
    }

    /// <summary>Python's <c>isoformat()</c>.</summary>
    public static string IsoFormat(DateTimeOffset at) =>
        at.ToString(at.Ticks % TimeSpan.TicksPerSecond == 0 ? "yyyy-MM-ddTHH:mm:sszzz" : "yyyy-MM-ddTHH:mm:ss.ffffffzzz", CultureInfo.InvariantCulture);
}
