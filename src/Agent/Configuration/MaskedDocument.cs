using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>A node's configuration to be shown: as it was read, without its secrets.</summary>
public static partial class MaskedDocument
{
    private const string Mask = "***";

    /// <summary>The document with every secret masked.</summary>
    public static SettingMap Of(SettingMap document) => Masked(LocalConfigurationSchema.Root, document);

    /// <summary>Masks the passwords in URLs and in assignments such as <c>password=VALUE</c>.</summary>
    public static string WithoutPasswords(string text) => InUrl().Replace(Assigned().Replace(text, "$1" + Mask), "$1" + Mask);

    private static SettingMap Masked(SettingSchema? schema, SettingMap map) => map with
    {
        Entries =
        [
            // A secret that was read from a file is shown as it was written: by the file's name alone.
            .. map.Entries.Where(entry => schema?.Known(entry.Key)?.Type != SettingType.Secret || map[entry.Key + SecretFileKeys.Suffix] is null)
                .Select(entry => entry with { Value = Masked(schema, entry.Key, entry.Value) }),
        ],
    };

    private static SettingValue Masked(SettingSchema? parent, string key, SettingValue value)
    {
        var (known, schema) = (parent?.Known(key), parent?.Child(key, value));
        return value switch
        {
            SettingMap map => Masked(schema, map),
            SettingList list => list with
            {
                Items = [.. list.Items.Select(item => item is SettingMap map ? Masked(schema?.Item, map) : WithoutPasswords(item))],
            },
            // Of what the user named himself the name tells, and headers are mostly there to let somebody in.
            SettingScalar scalar when schema?.Type == SettingType.Secret
                || (known is null && parent?.Key != SecretFileKeys.HeaderFiles && SecretName().IsMatch(key))
                || parent?.Key is "http_extra_headers" or "https_extra_headers" => scalar with { Text = Mask, Kind = SettingScalarKind.Text },
            _ => WithoutPasswords(value),
        };
    }

    /// <summary>Commands, lines of pg_hba.conf and connection strings hold some, too.</summary>
    private static SettingValue WithoutPasswords(SettingValue value) => value is SettingScalar { Kind: SettingScalarKind.Text } scalar
        ? scalar with { Text = WithoutPasswords(scalar.Text) }
        : value;

    [GeneratedRegex("(?:^|[_.-])(?:password|passwd|passphrase|secret|token|key|apikey)$", RegexOptions.IgnoreCase)]
    private static partial Regex SecretName();

    [GeneratedRegex("""([\w-]*(?:password|passwd|secret|token)[\w-]*=)(?:'[^']*'|"[^"]*"|[^\s'"]|['"](?=\S))+""", RegexOptions.IgnoreCase)]
    private static partial Regex Assigned();

    [GeneratedRegex("(://[^/@:\\s]*:)[^/@\\s]+(?=@)")]
    private static partial Regex InUrl();
}
