using System.Collections.Frozen;
using System.Text;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Reasons;

/// <summary>A catalogue of sentences by the codes of <see cref="Grounds"/>. <c>{0}</c> stands for the first value, <c>{*}</c> for all of them.</summary>
/// <param name="sentences">The sentences.</param>
public sealed class Wording(IReadOnlyDictionary<string, string> sentences)
{
    private readonly FrozenDictionary<string, string> sentences = sentences.ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>The words that people read.</summary>
    public static Wording English { get; } = new(Why.Sentences);

    /// <summary>
    /// The words that states below <see cref="FeatureLevels.GroundsLevel"/> keep, alike in all versions. A test
    /// compares them with <c>reasons.txt</c>.
    /// </summary>
    public static Wording Earlier { get; } = new(FrozenSentences.Create());

    /// <summary>All sentences by code.</summary>
    public IReadOnlyDictionary<string, string> Sentences => sentences;

    /// <summary>The sentence; total: a code of a later version is shown as it is.</summary>
    public string Of(Grounds grounds)
    {
        if (grounds.Code.Length == 0) return grounds.Values[0];
        if (!sentences.TryGetValue(grounds.Code, out string? sentence)) return $"{grounds.Code}: {string.Join(", ", grounds.Values)}";
        var text = new StringBuilder();
        for (int i = 0; i < sentence.Length; i++)
        {
            if (sentence[i] != '{')
            {
                text.Append(sentence[i]);
                continue;
            }
            char which = sentence[i + 1];
            if (which == '*') text.AppendJoin(", ", grounds.Values);
            else text.Append(which - '0' < grounds.Values.Length ? grounds.Values[which - '0'] : "?");
            i += 2;
        }
        return text.ToString();
    }
}
