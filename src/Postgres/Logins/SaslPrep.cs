using System.Text;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// Normalizes a password for SCRAM as PostgreSQL's <c>pg_saslprep</c> does. <see cref="string.Normalize()"/> needs ICU
/// and does nothing in this program, so the Unicode data comes from saslprep.txt.
/// </summary>
internal static class SaslPrep
{
    private static readonly Lazy<Table> Data = new(static () => new());

    /// <summary>The text that SCRAM hashes. A password that SASLprep prohibits is used unchanged.</summary>
    public static string Of(string password)
    {
        if (Ascii.IsValid(password)) return password;
        Table table = Data.Value;
        int[] codes =
        [
            .. password.EnumerateRunes().Select(rune => table.Is("space", rune.Value) ? ' ' : rune.Value)
                .Where(code => !table.Is("nothing", code)),
        ];
        // Unlike RFC 4013, PostgreSQL checks the characters before it normalizes them.
        if (codes.Length == 0 || codes.Any(code => table.Is("prohibited", code))) return password;
        if (codes.Any(IsRightToLeft)
            && (!IsRightToLeft(codes[0]) || !IsRightToLeft(codes[^1]) || codes.Any(code => table.Is("left-to-right", code))))
            return password;
        return string.Concat(Compose(Decompose(codes, table), table).Select(char.ConvertFromUtf32));

        bool IsRightToLeft(int code) => table.Is("right-to-left", code);
    }

    private static List<int> Decompose(int[] codes, Table table)
    {
        List<int> result = [];
        foreach (int code in codes.SelectMany(table.Decomposition))
        {
            int at = result.Count, order = table.CombiningClass(code);
            while (order > 0 && at > 0 && table.CombiningClass(result[at - 1]) > order) at--;
            result.Insert(at, code);
        }
        return result;
    }

    private static List<int> Compose(List<int> codes, Table table)
    {
        List<int> result = [];
        int starter = -1;
        foreach (int code in codes)
        {
            int order = table.CombiningClass(code);
            bool reachesStarter = starter >= 0 && (starter == result.Count - 1 || table.CombiningClass(result[^1]) < order);
            if (reachesStarter && table.Composite(result[starter], code) is { } composite)
            {
                result[starter] = composite;
                continue;
            }
            if (order == 0) starter = result.Count;
            result.Add(code);
        }
        return result;
    }

    private sealed class Table
    {
        private readonly ILookup<string, int[]> entries;
        private readonly Dictionary<int, int> classes;
        private readonly Dictionary<int, int[]> decompositions;

        public Table()
        {
            using StreamReader text = new(typeof(SaslPrep).Assembly.GetManifestResourceStream("saslprep.txt")!);
            entries = text.ReadToEnd().Split('\n').Select(static line => line.Split(' '))
                .SelectMany(static words => words.Skip(1), static (words, entry) => (Name: words[0], Numbers: entry.Split(',')))
                .ToLookup(static entry => entry.Name, static entry => Array.ConvertAll(entry.Numbers, static hex => Convert.ToInt32(hex, 16)));
            classes = entries["class"].ToDictionary(static entry => entry[0], static entry => entry[1]);
            decompositions = entries["decompose"].ToDictionary(static entry => entry[0]);
        }

        public bool Is(string kind, int code) => entries[kind].Any(range => range[0] <= code && code <= range[1]);

        public int CombiningClass(int code) => classes.GetValueOrDefault(code);

        public int[] Decomposition(int code) => decompositions.GetValueOrDefault(code)?[1..] ?? [code];

        public int? Composite(int first, int second) => (first, second) switch
        {
            // A Hangul syllable consists of one of 19 consonants, one of 21 vowels and at most one of 27 final consonants.
            ( >= 0x1100 and <= 0x1112, >= 0x1161 and <= 0x1175) => 0xAC00 + ((first - 0x1100) * 21 + second - 0x1161) * 28,
            ( >= 0xAC00 and <= 0xD7A3, >= 0x11A8 and <= 0x11C2) when (first - 0xAC00) % 28 == 0 => first + second - 0x11A7,
            _ => entries["compose"].FirstOrDefault(entry => entry[0] == first && entry[1] == second)?[2],
        };
    }
}
