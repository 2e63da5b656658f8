using System.Globalization;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>Splits <c>host:port</c> as people write it; resolves nothing.</summary>
public static class Endpoint
{
    /// <summary>What an empty host before a port means: every address of the machine.</summary>
    public const string EveryHost = "*";

    /// <summary>
    /// Reads <c>host</c>, <c>host:port</c>, <c>:port</c>, <c>[v6]:port</c> or <c>host, host:port</c>. Several hosts come comma separated in
    /// <paramref name="host"/>, without blanks and brackets.
    /// </summary>
    public static bool TryParse(string? text, out string host, out int? port) => TryParse(text, out host, out port, out _);

    /// <summary>The same, with the reason where the text is nearly an address.</summary>
    /// <param name="text">What was written.</param>
    /// <param name="host">The hosts.</param>
    /// <param name="port">The port behind the last one; <c>null</c> when there is none.</param>
    /// <param name="problem">What to change; <c>null</c> when that is plain from the expected form.</param>
    public static bool TryParse(string? text, out string host, out int? port, out string? problem)
    {
        (host, port, problem) = ("", null, null);
        var parts = (text ?? "").Split(',', StringSplitOptions.TrimEntries);
        var hosts = new string[parts.Length];
        for (var i = 0; i < parts.Length; i++)
        {
            if (!TryParseOne(parts[i], out hosts[i], out var own, out problem))
            {
                return false;
            }

            if (own is not null && i < parts.Length - 1)
            {
                problem = "write the port once, after the last address; that port applies to all addresses";
                return false;
            }

            port = own;
        }

        if (hosts.Length > 1 && hosts.Contains(EveryHost, StringComparer.Ordinal))
        {
            problem = $"'{EveryHost}' means all addresses and cannot be combined with other addresses";
            return false;
        }

        host = string.Join(',', hosts);
        return true;
    }

    private static bool TryParseOne(string text, out string host, out int? port, out string? problem)
    {
        (host, port, problem) = (text, null, null);
        if (text.Length == 0 || text.Any(c => char.IsWhiteSpace(c) || c is '/'))
        {
            return false;
        }

        var colon = text.LastIndexOf(':');
        if (text[0] == '[')
        {
            var end = text.IndexOf(']');
            host = end < 0 ? "" : text[1..end];
            return IsAddressV6(host) && (end == text.Length - 1 || (colon == end + 1 && TryReadPort(text[(colon + 1)..], out port)));
        }

        if (text.IndexOf(':') == colon)
        {
            host = colon < 0 ? text : colon == 0 ? EveryHost : text[..colon];
            if (colon < 0 && TryReadPort(text, out _))
            {
                problem = $"{text} is a port without an address; to listen on all addresses, write '{EveryHost}:{text}'";
                return false;
            }

            return colon < 0 || TryReadPort(text[(colon + 1)..], out port);
        }

        // An IPv6 address without brackets: Patroni takes what follows the last colon for the port, which may be a part of the address.
        var withPort = IsAddressV6(text[..colon]) && TryReadPort(text[(colon + 1)..], out port);
        if (withPort && IsAddressV6(text))
        {
            problem = $"{text} can be read in two ways: write [{text[..colon]}]:{port}, or [{text}] for an address without a port";
            return false;
        }

        host = withPort ? text[..colon] : text;
        return withPort || IsAddressV6(text);
    }

    private static bool TryReadPort(string text, out int? port)
    {
        port = int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number is >= 1 and <= 65535 ? number : null;
        return port is not null;
    }

    /// <summary>RFC 4291: eight groups, of which one run of zeros may be left out as <c>::</c>; the last two may be an IPv4 address.</summary>
    private static bool IsAddressV6(string text)
    {
        text = text.Split('%')[0];
        var halves = text.Split("::");
        if (halves.Length > 2 || !text.Contains(':'))
        {
            return false;
        }

        var groups = 0;
        for (var i = 0; i < halves.Length; i++)
        {
            var parts = halves[i].Length == 0 ? [] : halves[i].Split(':');
            for (var j = 0; j < parts.Length; j++)
            {
                var last = i == halves.Length - 1 && j == parts.Length - 1;
                var four = last && IsAddressV4(parts[j]);
                if (!four && !(parts[j].Length is >= 1 and <= 4 && parts[j].All(char.IsAsciiHexDigit)))
                {
                    return false;
                }

                groups += four ? 2 : 1;
            }
        }

        return halves.Length == 2 ? groups < 8 : groups == 8;
    }

    private static bool IsAddressV4(string text) =>
        text.Split('.') is { Length: 4 } parts && parts.All(p => byte.TryParse(p, NumberStyles.None, CultureInfo.InvariantCulture, out _));
}
