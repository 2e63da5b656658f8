using System.Globalization;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>Values of output that keep their type in JSON and YAML.</summary>
internal static class Cells
{
    public static SettingValue Of(string? text) => new SettingScalar(text ?? "", SettingScalarKind.Text);

    public static SettingValue Of(bool value) => new SettingScalar(value ? "true" : "false", SettingScalarKind.Boolean);

    public static SettingValue Of(decimal? number) =>
        number is { } known ? new SettingScalar(known.ToString(CultureInfo.InvariantCulture), SettingScalarKind.Number) : new SettingNull();
}
