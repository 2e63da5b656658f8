using System.Reflection;

namespace Patroni.Raft.ReleaseInspector;

/// <summary>Finds the product's types by their short names, because the namespaces differ between releases.</summary>
internal static class ProductTypes
{
    private const BindingFlags Static = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;
    private static readonly string[] Assemblies = ["patroni-raft", "Patroni.Raft.Api", "Patroni.Raft.Agent", "Patroni.Raft.StateMachine"];

    public static Type[] All { get; } = [.. Assemblies.SelectMany(static name => Assembly.Load(name).GetTypes())];

    public static Type Named(string name) => All.SingleOrDefault(type => type.Name == name && !type.IsNested)
        ?? throw new InvalidOperationException($"The build has no type {name}. Adapt tests/releases/inspector to the new name.");

    /// <summary>The value of a static property.</summary>
    public static dynamic Get(string type, string property) => Named(type).GetProperty(property, Static)!.GetValue(null)!;

    /// <summary>The result of a static method.</summary>
    public static dynamic Call(string type, string method, params object[] arguments) => Named(type).GetMethod(method, Static)!.Invoke(null, arguments)!;
}
