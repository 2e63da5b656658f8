using System.Text.Json;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>What an operator reads and does in the console during an outage.</summary>
internal static class ConsoleSteps
{
    /// <summary>Waits until the visible text of an element matches a regular expression of JavaScript.</summary>
    public static Task ShowsAsync(this Browser browser, string selector, string pattern) => browser.UntilAsync(
        $"{selector} to show '{pattern}'",
        $"new RegExp({JsonSerializer.Serialize(pattern)}).test(document.querySelector('{selector}').innerText)");

    public static async Task<string> TextAsync(this Browser browser, string selector) =>
        (string)(await browser.EvaluateAsync($"document.querySelector('{selector}').innerText"))!;

    /// <summary>Opens the dialog of the Failover button, until the dialog has the text.</summary>
    public static Task OpenFailoverAsync(this Browser browser, string text) => browser.UntilAsync($"a failover dialog with '{text}'", $$"""
        (button => button.textContent === 'Failover' && (button.click(), document.querySelector('#dialog').innerText.includes('{{text}}')))(
          document.querySelector('[data-do=switchover]'))
        """);

    /// <summary>Chooses a member, checks the named boxes and confirms. Returns the dialog's answer.</summary>
    public static async Task<string> PromoteAsync(this Browser browser, string scope, string member, params string[] boxes)
    {
        await browser.EvaluateAsync($"document.querySelector('#dialog [name=candidate][value={member}]').click()");
        foreach (string box in boxes) await browser.EvaluateAsync($"document.querySelector('#dialog [name={box}]').click()");
        await browser.EvaluateAsync("document.querySelector('#dialog .confirm input').focus()");
        await browser.TypeAsync(scope);
        await browser.PressAsync("Enter", 13, "\r");
        await browser.UntilAsync("the answer", "document.querySelector('#dialog .answer.good, #dialog .answer.bad')");
        return await browser.TextAsync("#dialog .answer");
    }
}
