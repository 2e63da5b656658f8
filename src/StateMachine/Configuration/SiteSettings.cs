namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>The values of <c>synchronous_cross_site</c>. A local standby is in the primary's site.</summary>
public enum CrossSiteMode
{
    /// <summary>Sites are ignored.</summary>
    Any,
    /// <summary>Only local standbys.</summary>
    LocalOnly,
    /// <summary>Only standbys in other sites.</summary>
    RemoteOnly,
    /// <summary>Local standbys. The others fill a shortfall.</summary>
    PreferLocal,
    /// <summary>Standbys in other sites. The others fill a shortfall.</summary>
    PreferRemote,
    /// <summary>One standby from each other site, then a local one, in rounds.</summary>
    Balanced,
}

/// <summary>The dynamic settings for sites.</summary>
/// <param name="CrossSite"><c>synchronous_cross_site</c>.</param>
/// <param name="Preferred"><c>preferred_site</c>, or null.</param>
/// <param name="ReturnDelayMs"><c>preferred_site_delay</c>.</param>
public readonly record struct SiteSettings(CrossSiteMode CrossSite, string? Preferred, long ReturnDelayMs)
{
    internal static SiteSettings Read(SettingMap document) => new(
        Enum.TryParse(SettingReader.Text(document["synchronous_cross_site"])?.Replace("_", ""), ignoreCase: true, out CrossSiteMode mode) ? mode : default,
        SettingReader.Text(document["preferred_site"]) is { Length: > 0 } site ? site : null,
        SettingReader.Milliseconds(document["preferred_site_delay"]) ?? 300_000);
}
