namespace Microsoft.FailoverClusters.PowerShell;

/// Short forms for text and JSON. A missing key reads as empty, because Go omits empty values.
internal static class Extensions
{
    public static bool SameName(this string name, string? other) => name.Equals(other, StringComparison.OrdinalIgnoreCase);

    public static string Without(this string text, string prefix) => text.StartsWith(prefix, StringComparison.Ordinal) ? text[prefix.Length..] : text;

    public static string[] Lines(this string text) => text.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries);

    public static JsonElement Field(this JsonElement json, string key) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(key, out JsonElement value) ? value : default;

    public static string Text(this JsonElement json, string key) => json.Field(key).ToString();

    public static bool IsTrue(this JsonElement json, string key) => json.Field(key).ValueKind == JsonValueKind.True;

    public static JsonElement[] Items(this JsonElement json) => json.ValueKind == JsonValueKind.Array ? [.. json.EnumerateArray()] : [];

    public static JsonElement[] Items(this JsonElement json, string key) => json.Field(key).Items();

    public static string[] Texts(this JsonElement json) => [.. json.Items().Select(item => item.ToString())];

    /// Returns the object inside PowerShell's wrapper.
    public static object? Unwrap(this object? value) => value is PSObject { BaseObject: not PSCustomObject } wrapper ? wrapper.BaseObject : value;

    /// Keeps the objects that a name selects. An exact name wins over its meaning as a pattern.
    public static List<T> Matching<T>(this IReadOnlyCollection<T> objects, string pattern, Func<T, string> nameOf, string noun)
    {
        List<T> exact = [.. objects.Where(one => nameOf(one).SameName(pattern))];
        if (exact.Count > 0) return exact;
        if (!WildcardPattern.ContainsWildcardCharacters(pattern))
        {
            throw new ClusterCmdletException($"There is no {noun} '{pattern}'. Omit the name to list all.", ErrorCategory.ObjectNotFound);
        }
        var wildcard = new WildcardPattern(pattern, WildcardOptions.IgnoreCase | WildcardOptions.CultureInvariant);
        return [.. objects.Where(one => wildcard.IsMatch(nameOf(one)))];
    }
}
