using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using Npgsql;
using Npgsql.Replication;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Postgres.Status;

/// <summary>How to connect to a server as a client: to the local one as superuser, or to another.</summary>
public sealed class LocalServer : IAsyncDisposable
{
    private static readonly TimeSpan HostCheckAfter = TimeSpan.FromSeconds(1), HostLimit = TimeSpan.FromSeconds(2);

    // Asked at every connection: at first there may be no data directory, and a server that was started again may listen elsewhere, or be of another version.
    private readonly Func<PostgresAddress> address;
    private readonly Func<string?> ofSession;
    private readonly string database;
    private readonly Lock gate = new();
    private readonly Credentials user;
    private readonly Dictionary<string, NpgsqlDataSource> sources = [];
    private VisitBudget.Place? place;

    private LocalServer(Func<PostgresAddress> address, Credentials user, string database, Func<string?> ofSession) =>
        (this.address, this.user, this.database, this.ofSession) = (address, user, database, ofSession);

    /// <summary>With the password: never for a log or another process.</summary>
    internal string ConnectionString => Describe(address(), user, ofSession());

    /// <summary>The error of the last login, if a repetition without preloaded libraries has succeeded.</summary>
    internal PostgresException? LibraryError { get; private set; }

    private bool SkipsBrokenLibraries { get; init; }

    /// <summary>Null if the sessions are no visits of a check.</summary>
    private VisitBudget? Budget { get; init; }

    /// <summary>
    /// The local instance as superuser, by socket or TCP as configured. A broken preloaded library does not lock the
    /// agent out, because the agent could then promote no standby.
    /// </summary>
    /// <param name="settings">Instance.</param>
    /// <param name="statementTimeout">statement_timeout of the sessions; null for none.</param>
    public static LocalServer Of(PostgresSettings settings, TimeSpan? statementTimeout) =>
        new(() => RunningAddress(settings, settings.Superuser), settings.Superuser, settings.Database,
            () => SessionOptions.OfSuperuser(settings.DataDir, statementTimeout))
        { SkipsBrokenLibraries = true };

    /// <summary>
    /// The same for recurring work, which only reads or advances slots. pgaudit leaves these sessions out, because it would
    /// log half a gigabyte a day. It still logs the agent's other changes, and all other sessions of the superuser.
    /// </summary>
    public static LocalServer ForPolling(PostgresSettings settings, TimeSpan? statementTimeout) =>
        new(() => RunningAddress(settings, settings.Superuser), settings.Superuser, settings.Database,
            () => SessionOptions.OfSuperuser(settings.DataDir, statementTimeout) + " -c pgaudit.log=none")
        { SkipsBrokenLibraries = true };

    /// <summary>The same for a check in the agent's database, within the budget of the checks.</summary>
    public static LocalServer ForCheck(PostgresSettings settings, TimeSpan? statementTimeout) =>
        ForPolling(settings, statementTimeout).Visiting(settings, settings.Database);

    /// <summary>This login to a database of the local instance, within the budget of the checks.</summary>
    public LocalServer Visiting(PostgresSettings settings, string other) => Visiting(VisitBudget.Of(settings.DataDir), other, "");

    /// <summary>This login within a budget, for one connection at a time. Disposing the result returns the connection.</summary>
    /// <param name="budget">The budget of the server.</param>
    /// <param name="other">The database; null for the same.</param>
    /// <param name="options">Further session options, which override the others.</param>
    internal LocalServer Visiting(VisitBudget budget, string? other, string options) =>
        new(address, user, other ?? database, () => $"{ofSession()} {options}")
        { SkipsBrokenLibraries = SkipsBrokenLibraries, Budget = budget };

    /// <summary>The same for a login that others will have, too.</summary>
    /// <param name="settings">Instance.</param>
    /// <param name="parameters">What every session would get.</param>
    internal static LocalServer Trying(PostgresSettings settings, IEnumerable<KeyValuePair<string, string>> parameters) =>
        At(() => RunningAddress(settings, settings.Superuser), settings.Superuser, settings.Database,
            () => $"{string.Concat(parameters.Select(static p => $"-c {p.Key}={Escape(p.Value)} "))}{SessionOptions.OfSuperuser(settings.DataDir)}");

    // As pg_split_opts reads them (postinit.c).
    internal static string Escape(string value) => value.Replace(@"\", @"\\").Replace(" ", @"\ ").Replace("\t", "\\\t").Replace("\n", "\\\n");

    /// <summary>
    /// The local instance as replication user, who has lines of his own in pg_hba.conf: by socket if <c>use_unix_socket_repl</c> says so, whatever
    /// <c>use_unix_socket</c> says.
    /// </summary>
    public static LocalServer ForReplication(PostgresSettings settings) =>
        At(() => RunningAddress(settings with { UseUnixSocket = settings.UseUnixSocketReplication }, settings.Replication), settings.Replication, "",
            () => SessionOptions.Of(settings.DataDir));

    /// <summary>The local instance while it is started for its agent alone.</summary>
    /// <param name="directory">Where its socket is.</param>
    /// <param name="settings">Instance.</param>
    internal static LocalServer InPrivate(string directory, PostgresSettings settings) =>
        At(() => new(directory, settings.Port), settings.Superuser with { Password = null, SecondPassword = null }, settings.Database,
            () => $"{SessionOptions.OfSuperuser(settings.DataDir)} {SessionOptions.NoLibraries}");

    /// <summary>Another server of the same version, as pg_rewind logs in there.</summary>
    /// <param name="address">Where.</param>
    /// <param name="settings">The instance that asks.</param>
    /// <param name="statementTimeout">statement_timeout of the sessions.</param>
    internal static LocalServer ForRewind(PostgresAddress address, PostgresSettings settings, TimeSpan statementTimeout) =>
        At(() => address, settings.RewindCredentials, settings.Database, () => SessionOptions.OfRewind(settings, statementTimeout));

    /// <summary>Any server.</summary>
    public static LocalServer At(PostgresAddress address, Credentials user, string database, TimeSpan? statementTimeout) =>
        At(() => address, user, database, () => SessionOptions.Of(0, statementTimeout));

    /// <summary>A server behind PgBouncer, which refuses session options. Statements must name their schemas.</summary>
    internal static LocalServer ThroughPooler(PostgresAddress address, Credentials user, string database) =>
        At(() => address, user, database, static () => null);

    private static LocalServer At(Func<PostgresAddress> address, Credentials user, string database, Func<string?> ofSession) =>
        new(address, user, database, ofSession);

    private string Describe(PostgresAddress address, Credentials user, string? ofSession)
    {
        NpgsqlConnectionStringBuilder options = new()
        {
            Host = address.Host,
            Port = address.Port,
            Username = user.Username,
            Password = user.Password,
            Database = database,
            // Operators of our statements are looked for in the whole path: whoever may make one in a schema of it would have the superuser run what he likes.
            Options = ofSession is null ? null : $"{ofSession} -c search_path=pg_catalog",
            ApplicationName = "Patroni.Raft",
            // One connection of ours, opened and dropped when we say so: a pool would keep broken ones and hide reconnects.
            Pooling = false,
            Timeout = Budget is null ? QueryTimeout.LoginSeconds : 0,
            CommandTimeout = 0,
            // A cancelled command drops the connection at once instead of waiting for the server's answer to a cancel request.
            CancellationTimeout = -1,
            // Else it looks for a Kerberos ticket at every login, also through a socket.
            GssEncryptionMode = GssEncryptionMode.Disable,
        };
        // A unix socket has neither: Npgsql fails to connect when it is told to set them (measured).
        if (!address.Host.StartsWith('/'))
        {
            options.TcpKeepAlive = true;
            options.TcpKeepAliveTime = 5;
            options.TcpKeepAliveInterval = 2;
            ApplySecurity(options, user);
        }
        // Else the first connection reads all types of the database, which on a busy machine takes longer than the rest of a failover's step. Here, because
        // replication connections are made of nothing else.
        return $"{options.ConnectionString};Server Compatibility Mode=NoTypeLoading";
    }

    /// <summary>Opens a connection; the caller disposes it.</summary>
    public ValueTask<NpgsqlConnection> OpenAsync(CancellationToken cancellation) =>
        new(LoginAsync(
            (text, configureTls) => LibpqLogin.ConnectAsync(Source(text), configureTls, Budget is null ? cancellation : default),
            cancellation));

    /// <summary>Opens a connection, and then starts the limit of its queries.</summary>
    [OverloadResolutionPriority(-1)]
    internal async Task<NpgsqlConnection> OpenAsync(QueryTimeout timeout)
    {
        NpgsqlConnection connection = await OpenAsync(timeout.Token);
        timeout.Start();
        return connection;
    }

    /// <inheritdoc cref="OpenAsync(QueryTimeout)"/>
    [OverloadResolutionPriority(-1)]
    internal async Task<T> OpenReplicationAsync<T>(QueryTimeout timeout) where T : ReplicationConnection, new()
    {
        T connection = await OpenReplicationAsync<T>(timeout.Token);
        timeout.Start();
        return connection;
    }

    /// <summary>Opens a physical or logical replication connection; the caller disposes it.</summary>
    internal Task<T> OpenReplicationAsync<T>(CancellationToken cancellation) where T : ReplicationConnection, new() =>
        LoginAsync(async (text, configureTls) =>
        {
            T connection = new();
            string mode = connection is LogicalReplicationConnection ? "Logical" : "Physical";
            InnerConnection(connection) = Source($"{text};Enlist=false;Replication Mode={mode}").CreateConnection();
            InnerConnection(connection).SslClientAuthenticationOptionsCallback = configureTls;
            try
            {
                await connection.Open(cancellation);
                return connection;
            }
            catch
            {
                await connection.DisposeAsync();
                throw;
            }
        }, cancellation);

    private async Task<T> LoginAsync<T>(LibpqLogin.Attempt<T> attempt, CancellationToken cancellation) where T : IAsyncDisposable
    {
        if (Budget is not null) place ??= await Budget.EnterAsync(database, cancellation);
        string? session = ofSession();
        LibraryError = null;
        try
        {
            return await LoginAsync(session, attempt, cancellation);
        }
        catch (PostgresException error) when (SkipsBrokenLibraries && LoginErrors.MayComeFromLibrary(error))
        {
            T connection = await LoginAsync($"{session} {SessionOptions.NoLibraries}", attempt, cancellation);
            LibraryError = error;
            return connection;
        }
    }

    private async Task<T> LoginAsync<T>(string? session, LibpqLogin.Attempt<T> attempt, CancellationToken cancellation)
        where T : IAsyncDisposable
    {
        PostgresAddress server = address();
        Task<T> login = PasswordChoice.LoginAsync(server, user,
            password => HostLookup.LoginAsync(Describe(server, user with { Password = password }, session), user.Options, attempt, cancellation));
        try
        {
            await ((Task)login.WaitAsync(HostCheckAfter, cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // Npgsql has one limit for the connection and the login, but a lost host should not cost the time of a slow login.
            if (!login.IsCompleted && await Task.WhenAny(login, IsSilentAsync(server, cancellation)) is Task<bool> silent && await silent)
                throw new NpgsqlException("The host does not answer", new TimeoutException());
            return await login.WaitAsync(Budget is null ? Timeout.InfiniteTimeSpan : QueryTimeout.Login, cancellation);
        }
        catch
        {
            place?.Abandoned = login;
            _ = login.ContinueWith(static late => late.Result.DisposeAsync().AsTask(),
                CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
            throw;
        }
    }

    private static async Task<bool> IsSilentAsync(PostgresAddress server, CancellationToken cancellation)
    {
        // With several addresses, Npgsql needs its time to try one after the other.
        bool isSilent = await PortKnock.ResolveAsync(server, cancellation) is [IPEndPoint host]
            && await PortKnock.TryAsync(host, awaitsBackend: false, HostLimit, cancellation) == PortAnswer.Silent;
        return isSilent && !cancellation.IsCancellationRequested;
    }

    /// <summary>
    /// Finds out which of two passwords the server accepts, for <see cref="PassFile"/>: libpq tries only one. Does nothing for a user with one password.
    /// </summary>
    /// <param name="replicates">Whether the program that gets the password opens a replication connection.</param>
    /// <param name="cancellation">Gives up.</param>
    internal async Task ChoosePasswordAsync(bool replicates, CancellationToken cancellation)
    {
        if (user.SecondPassword is null) return;
        try
        {
            await using IAsyncDisposable connection =
                replicates ? await OpenReplicationAsync<PhysicalReplicationConnection>(cancellation) : await OpenAsync(cancellation);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // The program gets the same error, and reports it.
        }
    }

    // Npgsql has no public way to set the TLS options or the data source of a replication connection. Its own data
    // source is never freed, and links the converters of all types into the program.
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_npgsqlConnection")]
    private static extern ref NpgsqlConnection InnerConnection(ReplicationConnection connection);

    private NpgsqlDataSource Source(string connectionString)
    {
        lock (gate)
        {
            if (sources.TryGetValue(connectionString, out NpgsqlDataSource? source)) return source;
            NpgsqlSlimDataSourceBuilder builder = new(connectionString);
            builder.EnableTransportSecurity();
            builder.EnableIntegratedSecurity();
            return sources[connectionString] = builder.Build();
        }
    }

    /// <summary>Runs one statement on a connection of its own and returns the first column of the first row as text; null when there is none.</summary>
    public async Task<string?> ScalarAsync(string sql, CancellationToken cancellation, TimeSpan? limit = null)
    {
        using QueryTimeout timeout = new(limit ?? Timeout.InfiniteTimeSpan, cancellation);
        await using NpgsqlConnection connection = await OpenAsync(timeout);
        await using NpgsqlCommand command = new(sql, connection);
        return Convert.ToString(await command.ExecuteScalarAsync(timeout.Token), CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// Where the local instance is reached now, which may be otherwise than configured until it is restarted. Who compares names is told the one that Patroni
    /// connects to, if the server's certificate has no other for this place.
    /// </summary>
    internal static PostgresAddress RunningAddress(PostgresSettings settings, Credentials user)
    {
        PostgresAddress address = ConfiguredAddress.Of(ListeningPlace.Of(settings));
        return user.SslMode == "verify-full" && address.Host == "127.0.0.1" && ServerCertificate.IsForLocalhostAlone(settings)
            ? address with { Host = "localhost" }
            : address;
    }

    private static void ApplySecurity(NpgsqlConnectionStringBuilder options, Credentials user)
    {
        options.SslMode = user.SslMode switch
        {
            "disable" => SslMode.Disable,
            "allow" => SslMode.Allow,
            "require" => SslMode.Require,
            "verify-ca" => SslMode.VerifyCA,
            "verify-full" => SslMode.VerifyFull,
            _ => SslMode.Prefer,
        };
        if (user.Options.TryGetValue("sslcert", out string? certificate)) options.SslCertificate = certificate;
        if (user.Options.TryGetValue("sslkey", out string? key)) options.SslKey = key;
        if (user.Options.TryGetValue("sslpassword", out string? password)) options.SslPassword = password;
        if (!user.TrustsSystem && user.Options.TryGetValue("sslrootcert", out string? root)) options.RootCertificate = root;
        if (user.Options.GetValueOrDefault("sslnegotiation") == "direct" && options.SslMode >= SslMode.Require) options.SslNegotiation = SslNegotiation.Direct;
        if (Enum.TryParse(user.Options.GetValueOrDefault("channel_binding"), ignoreCase: true, out ChannelBinding binding)) options.ChannelBinding = binding;
        if (user.Options.TryGetValue("krbsrvname", out string? service)) options.KerberosServiceName = service;
        // A server that asks for a ticket gets one all the same; encryption by it is tried where somebody speaks of Kerberos.
        if (Enum.TryParse(user.Options.GetValueOrDefault("gssencmode"), ignoreCase: true, out GssEncryptionMode encryption))
            options.GssEncryptionMode = encryption;
        else if (service is not null) options.GssEncryptionMode = GssEncryptionMode.Prefer;
    }

    /// <summary>Connections that were made stay, and who makes another gets it: settings change while PostgreSQL is looked at with the former ones.</summary>
    public async ValueTask DisposeAsync()
    {
        Interlocked.Exchange(ref place, null)?.Leave();
        NpgsqlDataSource[] used;
        lock (gate)
        {
            used = [.. sources.Values];
            sources.Clear();
        }
        foreach (NpgsqlDataSource source in used) await source.DisposeAsync();
    }
}
