using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Gives every secret KEY of the local configuration a key KEY_file, and puts the content of that file under KEY.
/// All later steps therefore see only KEY.
/// </summary>
internal sealed class SecretFileKeys(
    string? configurationPath, IReadOnlyDictionary<string, string> environment, string baseDirectory,
    ICollection<ConfigurationProblem> problems)
{
    public const string Suffix = "_file";

    /// <summary>The key in <c>opentelemetry</c> that names a file for each header.</summary>
    public const string HeaderFiles = "header_files";

    private const string Credentials = "CREDENTIALS_DIRECTORY";

    /// <summary>The schema with a file key after every secret.</summary>
    public static SettingSchema AddTo(SettingSchema section) => section with
    {
        Children =
        [
            .. section.Children.SelectMany(static IEnumerable<SettingSchema> (child) => child.Type switch
            {
                SettingType.Secret =>
                    [child, new(child.Key + Suffix, SettingType.Text, $"File that contains {child.Key}. Set only one of the two keys.") { Places = child.Places }],
                // Below bootstrap.dcs is the dynamic configuration, which has no secrets.
                SettingType.Map when child.PlacesBelow is null => [AddTo(child)],
                _ => [child],
            }),
        ],
    };

    /// <summary>The document with the secrets of its files.</summary>
    /// <param name="document">The merged document.</param>
    /// <param name="isNeeded">Whether this process uses the secret at a path. The files of other secrets need not exist.</param>
    public SettingMap Resolve(SettingMap document, Func<string, bool> isNeeded)
    {
        foreach ((string path, _) in LocalConfigurationSchema.Root.Walk().Where(key => key.Setting.Type == SettingType.Secret && isNeeded(key.Path)))
            document = Resolve(document, path.Split('.'), path + Suffix, document.Find(path + Suffix));
        if (!isNeeded("opentelemetry.headers")) return document;
        foreach ((string header, SettingValue file, _) in document.Section($"opentelemetry.{HeaderFiles}").Entries)
            document = Resolve(document, ["opentelemetry", "headers", header], $"opentelemetry.{HeaderFiles}.{header}", file);
        return document;
    }

    private SettingMap Resolve(SettingMap document, string[] secretPath, string key, SettingValue? file)
    {
        // The schema's validation reports a value of another type.
        if (file is not SettingScalar { Kind: not SettingScalarKind.Boolean } named) return document;
        if (document.Section(string.Join('.', secretPath[..^1]))[secretPath[^1]] is { } written)
        {
            problems.Add(new(key, $"cannot be combined with {string.Join('.', secretPath)}, which is set in {written.Source}: remove one of them",
                ConfigurationProblemKind.Conflict, file.Line, file.Source));
            return document;
        }

        (string? secret, string? problem) = Read(named);
        if (problem is not null) problems.Add(new(key, problem, ConfigurationProblemKind.OutOfRange, file.Line, file.Source));
        // After a problem, the placeholder prevents a second error about a missing password.
        return EnvironmentVariables.Set(document, secretPath, new SettingScalar(secret ?? "unreadable", SettingScalarKind.Text, 0, file.Source));
    }

    private (string? Secret, string? Problem) Read(SettingScalar named)
    {
        string path = named.Text;
        if (string.IsNullOrWhiteSpace(path) || path.Any(char.IsControl)) return (null, "must be the path of a file");
        if (path.Split('/', 2) is [$"${Credentials}" or $"${{{Credentials}}}", var name])
        {
            if (CredentialsDirectory() is not { } directory)
                return (null, $"{path} needs the variable {Credentials}, which systemd sets for a unit with LoadCredential=. "
                    + $"Outside the unit, set {Credentials}=/run/credentials/UNIT");
            path = Path.Join(directory, name);
        }

        // The agent and the command line run in different directories, and must find the same file.
        string start = named.Line > 0 && File.Exists(named.Source) ? Path.GetDirectoryName(Path.GetFullPath(named.Source))! : baseDirectory;
        path = NodeConfigurationReader.Absolute(path, start);
        (string? secret, string? problem) = SecretFile.Read(path);
        return (secret, problem is null ? null : $"{path} {problem}");
    }

    /// <summary>A command in an operator's shell lacks the variable. The packaged unit patroni-raft@NAME reads NAME.yml.</summary>
    private string? CredentialsDirectory()
    {
        if (environment.GetValueOrDefault(Credentials) is { Length: > 0 } given) return given;
        string ofUnit = $"/run/credentials/patroni-raft@{Path.GetFileNameWithoutExtension(configurationPath)}.service";
        return Directory.Exists(ofUnit) ? ofUnit : null;
    }
}
