using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>The properties of a server that an adoption, a clone or a major upgrade must keep. The values can contain secrets.</summary>
/// <param name="Major">The major version.</param>
/// <param name="Settings">All parameters, by name.</param>
/// <param name="Items">Everything else. The rules of pg_hba.conf are in their order.</param>
/// <param name="UnreadDatabases">The databases that were not checked.</param>
public sealed record InstanceInventory(
    int Major, IReadOnlyDictionary<string, ServerSetting> Settings, IReadOnlyList<InventoryItem> Items, IReadOnlyList<string> UnreadDatabases)
{
    /// <summary>Null if the file is missing or damaged.</summary>
    public static InstanceInventory? Load(string path)
    {
        try
        {
            return DurableFile.TryRead(path) is { } text ? JsonSerializer.Deserialize(text, InventoryJson.Default.InstanceInventory) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Writes a file that only its owner can read.</summary>
    public void Save(string path) => DurableFile.Write(path, JsonSerializer.Serialize(this, InventoryJson.Default.InstanceInventory));

    /// <summary>The inventory without items that are expected to change, such as the slots of members.</summary>
    public InstanceInventory Without(Func<InventoryItem, bool> isOmitted) => this with { Items = [.. Items.Where(item => !isOmitted(item))] };
}

/// <summary>An object of a server. Only the value of a <see cref="Rule"/> can contain a secret.</summary>
public sealed record InventoryItem(string Kind, string Name, string Value, string Database = "")
{
    /// <summary>The values of <see cref="Kind"/>.</summary>
    public const string Rule = "pg_hba rule", Mapping = "pg_ident line", Extension = "extension", Publication = "publication",
        Subscription = "subscription", Slot = "replication slot", Tablespace = "tablespace", File = "file of", Unlogged = "unlogged table";

    /// <summary>Identifies the item, without its value.</summary>
    public override string ToString() => $"{Kind} '{Name}'" + (Database.Length > 0 ? $" in the database {Database}" : "");
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(InstanceInventory))]
internal sealed partial class InventoryJson : JsonSerializerContext;
