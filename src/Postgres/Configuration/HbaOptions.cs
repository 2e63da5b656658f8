using System.Collections.Frozen;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// The options behind the method of a line of pg_hba.conf, as PostgreSQL reads them (hba.c, parse_hba_auth_opt): one that it does not know, or that is missing,
/// makes the whole file void.
/// </summary>
internal static class HbaOptions
{
    private static readonly FrozenDictionary<string, string[]> MethodsOf = new Dictionary<string, string[]>
    {
        ["map"] = ["ident", "peer", "gss", "cert", "oauth"],
        ["pamservice"] = ["pam"], ["pam_use_hostname"] = ["pam"],
        ["ldapurl"] = ["ldap"], ["ldaptls"] = ["ldap"], ["ldapscheme"] = ["ldap"], ["ldapserver"] = ["ldap"], ["ldapport"] = ["ldap"],
        ["ldapbinddn"] = ["ldap"], ["ldapbindpasswd"] = ["ldap"], ["ldapsearchattribute"] = ["ldap"], ["ldapsearchfilter"] = ["ldap"],
        ["ldapbasedn"] = ["ldap"], ["ldapprefix"] = ["ldap"], ["ldapsuffix"] = ["ldap"],
        ["krb_realm"] = ["gss"], ["include_realm"] = ["gss"],
        ["radiusservers"] = ["radius"], ["radiusports"] = ["radius"], ["radiussecrets"] = ["radius"], ["radiusidentifiers"] = ["radius"],
        ["issuer"] = ["oauth"], ["scope"] = ["oauth"], ["validator"] = ["oauth"], ["delegate_ident_mapping"] = ["oauth"],
    }.ToFrozenDictionary(StringComparer.Ordinal);

    private static readonly FrozenDictionary<string, string[]> Needed = new Dictionary<string, string[]>
    {
        ["radius"] = ["radiusservers", "radiussecrets"], ["oauth"] = ["issuer", "scope"],
    }.ToFrozenDictionary(StringComparer.Ordinal);

    private static readonly string[] SearchOnly = ["ldapbasedn", "ldapbinddn", "ldapbindpasswd", "ldapsearchattribute", "ldapsearchfilter"];

    /// <summary>What is wrong with them, or null.</summary>
    /// <param name="type">The line's connection type.</param>
    /// <param name="method">Its method.</param>
    /// <param name="options">What follows it.</param>
    /// <param name="majorVersion">The server's version; 0 when it is not known.</param>
    internal static string? WhyRefused(string type, string method, IEnumerable<string> options, int majorVersion)
    {
        HashSet<string> given = new(StringComparer.Ordinal);
        foreach (string option in options)
        {
            // The word can be the rest of the previous value, which is not public.
            if (!option.Contains('=') && given.Count > 0)
                return "each option must have the form name=value; put a value with spaces or commas in double quotes";
            if (option.Split('=', 2) is not [var name, var value]) return $"'{option}' must have the form name=value";
            given.Add(name);
            if (name == "clientcert" || (name == "clientname" && majorVersion is 0 or >= 14))
            {
                if (type != "hostssl") return $"'{name}' works only with 'hostssl'";
                if (WhyNoValue(name, value, method, majorVersion) is { } wrong) return wrong;
            }
            else if (name.StartsWith("validator.", StringComparison.Ordinal) && majorVersion is 0 or >= 19)
            {
                // The validator module defines these options, and PostgreSQL checks their names only at a login.
                if (method != "oauth") return $"'{name}' does not work with '{method}'";
            }
            else if (!MethodsOf.TryGetValue(name, out string[]? methods))
            {
                return $"'{name}' is not a valid option";
            }
            else if (!methods.Contains(method))
            {
                return $"'{name}' does not work with '{method}'";
            }
        }
        if (Needed.GetValueOrDefault(method)?.FirstOrDefault(name => !given.Contains(name)) is { } missing) return $"'{method}' needs '{missing}'";
        return method != "ldap" ? null
            : !given.Overlaps(["ldapurl", "ldapbasedn", "ldapprefix", "ldapsuffix"]) ? "'ldap' needs 'ldapbasedn', 'ldapprefix' or 'ldapsuffix'"
            : given.Overlaps(["ldapprefix", "ldapsuffix"]) && given.FirstOrDefault(SearchOnly.Contains) is { } other
                ? $"'{other}' cannot be combined with 'ldapprefix' or 'ldapsuffix'"
            : null;
    }

    private static string? WhyNoValue(string name, string value, string method, int majorVersion)
    {
        bool isTaken = name == "clientname" ? value is "CN" or "DN"
            : value == "verify-full" || (value == "verify-ca" && method != "cert")
                // Version 14 removed the older words.
                || (majorVersion < 14 && value is "0" or "1" or "no-verify" or "verify-ca");
        return isTaken ? null : $"'{name}' cannot be '{value}'{(method == "cert" ? " with 'cert'" : "")}";
    }
}
