using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>Reduces an inventory to the part that must be equal on all members, and removes its secrets. Pure.</summary>
public static class MemberInventory
{
    // Enough to notice a difference, and too little to confirm a guessed password.
    private const int DigestBytes = 2;
    private static readonly string[] OfOneNode = ["listen_addresses", "port", "unix_socket_directories"];

    /// <summary>The inventory that a member may send to a client.</summary>
    public static InstanceInventory Of(InstanceInventory inventory, PostgresSettings member)
    {
        RoleSettings[] roles = [member.AsPrimary, member.AsReplica, member.AsStandbyLeader ?? RoleSettings.None];
        PostgresSettings promoted = member.In(isReplica: false);
        Dictionary<string, ServerSetting> settings = new(inventory.Settings, StringComparer.OrdinalIgnoreCase);
        // A role-specific parameter counts with the value that it has after a promotion.
        foreach (string name in roles.SelectMany(static role => role.Parameters.Keys))
        {
            if (!promoted.Parameters.TryGetValue(name, out string? value)) settings.Remove(name);
            else settings[name] = settings.GetValueOrDefault(name, new("", "string", "", true)) with { Value = value, IsSet = true };
        }
        ServerSetting Shared(string name, ServerSetting setting)
        {
            string value = setting.Value.Replace(member.DataDir, "DATA_DIR", StringComparison.Ordinal);
            if (member.Repository is { } repository) value = value.Replace(repository.Home, "RAFT_DIR", StringComparison.Ordinal);
            return setting with { Value = InventoryComparison.IsPublic(name, setting) ? value : Digest(value) };
        }
        bool IsShared(InventoryItem item) => item.Kind switch
        {
            InventoryItem.Rule => roles.All(static role => role.PgHba.IsEmpty),
            InventoryItem.Mapping => roles.All(static role => role.PgIdent.IsEmpty),
            _ => item.Kind == InventoryItem.File,
        };
        return new(inventory.Major, settings.Keys.Except(OfOneNode).ToDictionary(static name => name, name => Shared(name, settings[name])),
            [.. inventory.Items.Where(IsShared).Select(static item => item with { Value = Digest(item.Value) })], []);
    }

    private static string Digest(string value) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(value)), 0, DigestBytes);
}
