using System.Collections.Immutable;
using System.Net.Security;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// OpenSSL's cipher strings (manual page ciphers(1)) in terms of the suites that a TLS 1.2 connection of the API may use. As with OpenSSL the string decides
/// nothing about TLS 1.3, whose suites are all sound.
/// </summary>
public static class CipherList
{
    private static readonly ImmutableArray<TlsCipherSuite> Tls13 =
        [TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256, TlsCipherSuite.TLS_AES_128_GCM_SHA256];

    /// <summary>OpenSSL's names, best first.</summary>
    private static readonly ImmutableArray<(string Name, TlsCipherSuite Suite)> Known =
    [
        ("ECDHE-ECDSA-AES256-GCM-SHA384", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384),
        ("ECDHE-RSA-AES256-GCM-SHA384", TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384),
        ("DHE-RSA-AES256-GCM-SHA384", TlsCipherSuite.TLS_DHE_RSA_WITH_AES_256_GCM_SHA384),
        ("ECDHE-ECDSA-CHACHA20-POLY1305", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256),
        ("ECDHE-RSA-CHACHA20-POLY1305", TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256),
        ("DHE-RSA-CHACHA20-POLY1305", TlsCipherSuite.TLS_DHE_RSA_WITH_CHACHA20_POLY1305_SHA256),
        ("ECDHE-ECDSA-AES128-GCM-SHA256", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
        ("ECDHE-RSA-AES128-GCM-SHA256", TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256),
        ("DHE-RSA-AES128-GCM-SHA256", TlsCipherSuite.TLS_DHE_RSA_WITH_AES_128_GCM_SHA256),
        ("ECDHE-ECDSA-AES256-SHA384", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA384),
        ("ECDHE-RSA-AES256-SHA384", TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384),
        ("DHE-RSA-AES256-SHA256", TlsCipherSuite.TLS_DHE_RSA_WITH_AES_256_CBC_SHA256),
        ("ECDHE-ECDSA-AES128-SHA256", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256),
        ("ECDHE-RSA-AES128-SHA256", TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256),
        ("DHE-RSA-AES128-SHA256", TlsCipherSuite.TLS_DHE_RSA_WITH_AES_128_CBC_SHA256),
        ("ECDHE-ECDSA-AES256-SHA", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA),
        ("ECDHE-RSA-AES256-SHA", TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA),
        ("ECDHE-ECDSA-AES128-SHA", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA),
        ("ECDHE-RSA-AES128-SHA", TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA),
        ("AES256-GCM-SHA384", TlsCipherSuite.TLS_RSA_WITH_AES_256_GCM_SHA384),
        ("AES128-GCM-SHA256", TlsCipherSuite.TLS_RSA_WITH_AES_128_GCM_SHA256),
        ("AES256-SHA256", TlsCipherSuite.TLS_RSA_WITH_AES_256_CBC_SHA256),
        ("AES128-SHA256", TlsCipherSuite.TLS_RSA_WITH_AES_128_CBC_SHA256),
        ("AES256-SHA", TlsCipherSuite.TLS_RSA_WITH_AES_256_CBC_SHA),
        ("AES128-SHA", TlsCipherSuite.TLS_RSA_WITH_AES_128_CBC_SHA),
    ];

    /// <summary>Reads a cipher string; the problem names the word that means no suite.</summary>
    public static (ImmutableArray<TlsCipherSuite> Suites, string? Problem) Read(string text)
    {
        List<string> chosen = [], forbidden = [];
        foreach (var written in text.Split([':', ',', ' '], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            var word = written.TrimStart('!', '-', '+');
            if (written[0] is '!' or '-')
            {
                forbidden.AddRange(Of(word) ?? []);
                chosen.RemoveAll(forbidden.Contains);
            }
            else if (written[0] != '+' && written != "@STRENGTH" && !Tls13.Any(suite => suite.ToString() == word))
            {
                if (Of(word) is not { } suites)
                {
                    return ([], $"'{written}' is not a supported TLS 1.2 cipher suite; use OpenSSL names such as ECDHE-RSA-AES256-GCM-SHA384");
                }

                chosen.AddRange(suites.Except(chosen).Except(forbidden));
            }
        }

        return chosen.Count == 0 && !text.Contains("TLS_", StringComparison.Ordinal)
            ? ([], "excludes every TLS 1.2 cipher suite; allow at least one suite, or remove the key")
            : ([.. Tls13, .. chosen.Select(name => Known.First(known => known.Name == name).Suite)], null);
    }

    /// <summary>The suites that a word means; with + all of its parts must hold. Null when it means none.</summary>
    private static List<string>? Of(string word)
    {
        var found = Known.Select(static known => known.Name)
            .Where(name => name == word || word.Split('+').All(part => Has(name, part))).ToList();
        return found.Count == 0 ? null : found;
    }

    private static bool Has(string name, string attribute) => attribute switch
    {
        "ALL" or "DEFAULT" or "COMPLEMENTOFDEFAULT" => true,
        "HIGH" or "SECURE" => KeepsSecretsForward(name),
        "AESGCM" => name.Contains("-GCM-", StringComparison.Ordinal),
        "AES" or "AES128" or "AES256" or "CHACHA20" => name.Contains(attribute, StringComparison.Ordinal),
        "ECDHE" or "EECDH" or "kECDHE" or "kEECDH" => name.StartsWith("ECDHE-", StringComparison.Ordinal),
        "DHE" or "EDH" or "kDHE" or "kEDH" => name.StartsWith("DHE-", StringComparison.Ordinal),
        "ECDSA" or "aECDSA" => name.Contains("-ECDSA-", StringComparison.Ordinal),
        "aRSA" => !name.Contains("-ECDSA-", StringComparison.Ordinal),
        "kRSA" or "RSA" => !KeepsSecretsForward(name),
        "SHA256" or "SHA384" => name.EndsWith(attribute, StringComparison.Ordinal) && !Has(name, "AESGCM"),
        // Suites that came with these versions of the protocol, and are used by TLS 1.2 too.
        "SHA" or "SHA1" or "SSLv3" or "TLSv1" or "TLSv1.0" => name.EndsWith("-SHA", StringComparison.Ordinal),
        "TLSv1.2" => !name.EndsWith("-SHA", StringComparison.Ordinal),
        _ => false,
    };

    private static bool KeepsSecretsForward(string name) => name.Contains("DHE-", StringComparison.Ordinal);
}
