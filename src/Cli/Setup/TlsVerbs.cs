using System.CommandLine;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Cli.Setup;

/// <summary><c>tls show</c>, <c>tls enable</c> and <c>tls rotate-ca</c>.</summary>
internal static class TlsVerbs
{
    private const string NotEnabled = "Managed TLS is not turned on. Run 'patroni-raft tls enable'.";
    private const string FinishAdvice = "Give the output of 'patroni-raft tls show' to every client. Then run 'patroni-raft tls rotate-ca --finish'.";

    public static Command Create(ClientOptionSet client, Terminal terminal)
    {
        Option<bool> require = new("--require") { Description = "Also refuse PostgreSQL logins and REST API changes without TLS" };
        Option<bool> allowPlain = new("--allow-plain") { Description = "Accept connections without TLS again" };
        Option<bool> finish = new("--finish") { Description = "All clients trust the new CA: reissue the certificates, and drop the old CA" };
        Command show = new("show", "Print the CA for clients, and a connection string on standard error");
        Command enable = new("enable", "Turn on managed TLS in a running cluster") { require, allowPlain };
        Command rotate = new("rotate-ca", "Replace the cluster's CA, in two steps") { finish };

        TlsRollout Open(ParseResult parsed)
        {
            using SignedClient signed = client.OpenSigned(parsed);
            return new(signed.Found, terminal);
        }

        show.SetAction(async (parsed, stop) => Show(await Open(parsed).ReadAsync(stop), terminal));
        rotate.SetAction((parsed, stop) => RotateAsync(Open(parsed), parsed.GetValue(finish), terminal, stop));
        enable.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(require)) SetupOptions.Refuse(parsed, "with --require", allowPlain);
            TlsMode? wanted = parsed.GetValue(require) ? TlsMode.Required : parsed.GetValue(allowPlain) ? TlsMode.Verified : null;
            TlsRollout rollout = Open(parsed);
            TlsState? state = await rollout.SurveyAsync(wanted ?? TlsMode.Verified, stop);
            if (wanted == TlsMode.Required && state?.Mode != TlsMode.Required)
            {
                using SignedClient signed = client.OpenSigned(parsed);
                // In a script, --require itself is the operator's consent.
                if (await PlainClientReport.PrintAsync(signed, terminal, stop) && terminal.IsInteractive && !Console.IsInputRedirected
                    && !terminal.Confirm(PlainClientReport.Question)) throw new CliException("Nothing was changed.");
            }
            if (await EnableAsync(rollout, state, wanted, terminal, stop) != TlsMode.Required)
                terminal.Output.WriteLine("Clients can still connect without TLS. To refuse them, add --require.");
        });
        return new("tls", "Manage the certificates of PostgreSQL and the REST API") { show, enable, rotate };
    }

    private static void Show(TlsReply cluster, Terminal terminal)
    {
        TlsState state = cluster.State ?? throw new CliException(NotEnabled);
        ConnectionStrings strings = ConnectionStrings.Of(cluster);
        string connection = strings.Libpq();
        terminal.Output.Write(state.Roots());
        terminal.Error.WriteLine(cluster.HasOwnCertificate
            ? "PostgreSQL has its own certificates, so this CA is only for the REST API. Connect with:\n"
                + $"  {connection}\n"
                + "That encrypts, but does not verify the server. For sslmode=verify-full, use the CA of your own certificates."
            : $"Save the CA as ca.crt on each client, and connect with:\n  {connection}");
        if (strings.OneHostWarning is { } warning) terminal.Error.WriteLine($"Warning: {warning}");
        if (state.ContinueRotation() is not null) terminal.Error.WriteLine($"The CA is being replaced. {FinishAdvice}");
    }

    /// <summary>Brings every member to a mode, and returns that mode. Without a wanted mode, TLS stays required or optional.</summary>
    public static async Task<TlsMode> EnableAsync(
        TlsRollout rollout, TlsState? state, TlsMode? wanted, Terminal terminal, CancellationToken cancellation)
    {
        if (state is null && (await rollout.ReadAsync(cancellation)).IsRequired)
        {
            terminal.Output.WriteLine("No member has the cluster's CA, so a new one is created. Every client that verifies certificates needs it.");
            state = new(1, TlsMode.Required, CertificateIssuer.NewAuthority(DateTimeOffset.UtcNow));
        }

        TlsMode goal = wanted ?? (state?.Mode == TlsMode.Required ? TlsMode.Required : TlsMode.Verified);

        // The way back must not wait for a requirement that a member cannot meet.
        if (state?.Mode > goal) state = state.Towards(goal);
        bool isNew = state is null;
        state ??= new(1, TlsMode.Offered, CertificateIssuer.NewAuthority(DateTimeOffset.UtcNow));
        if (rollout.MayReplacePlaceholders)
        {
            state = state with { ReplacesPlaceholder = true };
            if (rollout.Placeholders.Count > 0)
                terminal.Output.WriteLine($"The managed certificate replaces the placeholder on {string.Join(", ", rollout.Placeholders.Keys)}.");
        }
        if (!isNew) await rollout.CatchUpAsync(state, cancellation);
        for (; state is not null; state = state.Towards(goal))
        {
            await rollout.SpreadAsync(state, cancellation);
            terminal.Output.WriteLine(state.Mode switch
            {
                TlsMode.Offered => "Every member has a certificate.",
                TlsMode.Verified => "The members and the command line use TLS. 'patroni-raft tls show' prints the CA for clients.",
                _ => "PostgreSQL logins and REST API changes require TLS. Open sessions continue.",
            });
        }
        return goal;
    }

    private static async Task RotateAsync(TlsRollout rollout, bool finishes, Terminal terminal, CancellationToken cancellation)
    {
        TlsState? state = await rollout.SurveyAsync(null, cancellation) ?? throw new CliException(NotEnabled);
        await rollout.CatchUpAsync(state, cancellation);
        IReadOnlyList<ProxyHost> proxies = (await rollout.ReadAsync(cancellation)).Proxies ?? [];
        string onProxies = $"Wait for the automatic update of the proxies at {string.Join(", ", proxies.Select(static proxy => proxy.Address))}, or run 'patroni-raft proxy setup' there now.";
        if (!finishes)
        {
            await rollout.SpreadAsync(state.BeginRotation(CertificateIssuer.NewAuthority(DateTimeOffset.UtcNow)) ?? state, cancellation);
            terminal.Output.WriteLine($"Every member trusts the old and the new CA. {FinishAdvice}");
            if (proxies.Count > 0) terminal.Output.WriteLine(onProxies);
            return;
        }

        if (state.Next is { Certificate: var next }
            && proxies.FirstOrDefault(proxy => !proxy.Authorities.Contains(ProxyRules.DigestOf(next))) is { Address: var behind })
        {
            throw new CliException($"The proxy at {behind} lacks the new CA, and would lose all members. First {ProxyRules.Repair}. "
                + $"If the host is gone, run 'patroni-raft proxy remove {behind}'.");
        }
        bool isRotating = state.ContinueRotation() is not null;
        for (; state is not null; state = state.ContinueRotation()) await rollout.SpreadAsync(state, cancellation);
        terminal.Output.WriteLine(isRotating
            ? "Every member has a certificate from the new CA. To remove the old CA from the clients, give them the output of 'patroni-raft tls show' again."
            : "No replacement of the CA is in progress. 'patroni-raft tls rotate-ca' begins one.");
        if (isRotating && proxies.Count > 0) terminal.Output.WriteLine(onProxies);
    }
}
