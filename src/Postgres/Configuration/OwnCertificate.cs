namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The operator's choice of a certificate in PostgreSQL's configuration files.</summary>
/// <param name="Files">The files that the server would use without managed TLS, if both exist.</param>
/// <param name="IsAltered">Whether ALTER SYSTEM replaces the managed certificate or turns TLS off.</param>
/// <param name="IsConfigured">Whether any file does so. An edit of the agent's postgresql.conf lasts until the next rewrite.</param>
public readonly record struct OwnCertificate((string Certificate, string Key)? Files, bool IsAltered, bool IsConfigured)
{
    /// <summary>Whether the files name only a placeholder, or are missing because a clone has not brought them yet.</summary>
    public bool IsAbsent { get; private init; }

    /// <summary>Whether <see cref="IsConfigured"/> holds only because of a placeholder.</summary>
    private bool ConfiguresPlaceholder { get; init; }

    /// <summary>The files that <see cref="Read"/> reads, without those that they include.</summary>
    public static string[] SourcesOf(PostgresSettings settings) =>
        [Path.Combine(settings.DataDir, "postgresql.auto.conf"), new UserFiles(settings).Configuration, new UserFiles(settings).Own];

    /// <summary>The choice if a <see cref="PlaceholderCertificate"/> does not count. The agent cannot override ALTER SYSTEM.</summary>
    public OwnCertificate WithoutPlaceholder() => IsAltered ? this : this with
    {
        Files = PlaceholderCertificate.Is(Files?.Certificate) ? null : Files,
        IsConfigured = IsConfigured && !ConfiguresPlaceholder,
    };

    /// <exception cref="IOException">A file cannot be read.</exception>
    public static OwnCertificate Read(PostgresSettings settings)
    {
        UserFileReading user = UserFileReading.Read(settings);
        IReadOnlyDictionary<string, string> With(IEnumerable<KeyValuePair<string, string>> agents) =>
            ServerLayers.Plain(ServerLayers.Lasting(ServerParameters.None, user, agents));
        IReadOnlyDictionary<string, string> altered = user.AlterSystem, own = With([]);
        IReadOnlyDictionary<string, string> configured = With(UserFileReading.ValuesOf(new UserFiles(settings).Configuration));
        string certificate = own.GetValueOrDefault("ssl_cert_file", "server.crt"), key = own.GetValueOrDefault("ssl_key_file", "server.key");
        bool exists = !ServerCertificate.IsManaged(certificate)
            && File.Exists(Path.Combine(settings.DataDir, certificate)) && File.Exists(Path.Combine(settings.DataDir, key));
        bool isChosen = exists && (IsOn(own) == true || altered.ContainsKey("ssl_cert_file"));
        return new(isChosen ? (certificate, key) : null, Replaces(altered), Replaces(configured))
        {
            IsAbsent = PlaceholderCertificate.Is(certificate) || (!exists && (user.Own.IsEmpty || ServerCertificate.IsManaged(certificate))),
            ConfiguresPlaceholder = IsOn(configured) != false && PlaceholderCertificate.Is(configured.GetValueOrDefault("ssl_cert_file")),
        };
    }

    private static bool? IsOn(IReadOnlyDictionary<string, string> values) => values.TryGetValue("ssl", out string? ssl) ? ParameterValue.ParseBool(ssl) : null;

    private static bool Replaces(IReadOnlyDictionary<string, string> values) =>
        IsOn(values) == false || (values.TryGetValue("ssl_cert_file", out string? file) && !ServerCertificate.IsManaged(file));
}
