using System.Collections.Immutable;
using System.Reflection;
using static Patroni.Raft.ReleaseInspector.ProductTypes;

namespace Patroni.Raft.ReleaseInspector;

/// <summary>
/// One Raft log entry for each command of a build, written by the codec of that build. A running cluster never proposes all commands. Each constructor
/// argument has its own value, so a test can tell when the codec confuses two fields.
/// </summary>
internal sealed class CommandSamples
{
    private int count;

    /// <summary>Lines of tab-separated fields: the command, the entry in hexadecimal, and the values of the constructor arguments.</summary>
    public static IEnumerable<string> All() =>
        from type in ProductTypes.All
        where type.IsSubclassOf(Named("Command")) && !type.IsAbstract
        orderby type.Name
        select new CommandSamples().Line(type);

    /// <summary>The values of the constructor arguments of a command, in order. Names are left out, because the code may rename them.</summary>
    public static IEnumerable<string> ValuesOf(object? value) => value switch
    {
        null => ["null"],
        Enum => [Convert.ToInt64(value).ToString()],
        IConvertible => [value.ToString()!],
        System.Collections.IEnumerable items => items.Cast<object>().SelectMany(ValuesOf),
        _ => Parameters(value.GetType()).SelectMany(parameter => ValuesOf(value.GetType()
            .GetProperty(parameter.Name!, BindingFlags.Instance | BindingFlags.Public | BindingFlags.IgnoreCase)!.GetValue(value))),
    };

    private static ParameterInfo[] Parameters(Type type) =>
        type.GetConstructors().Select(static constructor => constructor.GetParameters()).MaxBy(static all => all.Length) ?? [];

    private string Line(Type type)
    {
        object command = Sample(type);
        byte[] entry = Call("CommandCodec", "Encode", Activator.CreateInstance(Named("CommandEnvelope"), Sample(Named("CommandId")), 1L, command)!);
        return $"{type.Name}\t{Convert.ToHexString(entry)}\t{string.Join(' ', ValuesOf(command))}";
    }

    private object Sample(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        int number = ++count;
        if (type == typeof(string)) return $"text{number}";
        if (type == typeof(bool)) return number % 2 == 0;
        if (type.IsEnum) return Enum.GetValues(type).Cast<object>().Last();
        if (type.IsPrimitive) return Convert.ChangeType(number, type);
        if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ImmutableArray<>))
        {
            var items = Array.CreateInstance(type.GenericTypeArguments[0], 1);
            items.SetValue(Sample(type.GenericTypeArguments[0]), 0);
            return ImmutableArray.Create((dynamic)items);
        }
        if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ImmutableSortedDictionary<,>))
        {
            dynamic empty = type.GetField("Empty")!.GetValue(null)!;
            return empty.Add((dynamic)Sample(type.GenericTypeArguments[0]), (dynamic)Sample(type.GenericTypeArguments[1]));
        }
        if (type.IsAbstract) return Sample(ProductTypes.All.First(kind => kind.IsSubclassOf(type) && !kind.IsAbstract));
        return Activator.CreateInstance(type, [.. Parameters(type).Select(parameter => Sample(parameter.ParameterType))])!;
    }
}
