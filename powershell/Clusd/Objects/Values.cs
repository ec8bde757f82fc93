namespace Microsoft.FailoverClusters.PowerShell;

/// A list of a property. Changing it changes the cluster only when it is assigned back.
public sealed class StringCollection : System.Collections.Specialized.StringCollection
{
    internal StringCollection(string[] items) => AddRange(items);

    /// The module of 0.3.0 returned arrays.
    public int Length => Count;
}

/// Converts the values that clusctl sends.
internal static class Values
{
    /// Returns 0 or an empty value for one that is missing.
    public static object Decode(JsonElement json, Type type)
    {
        if (type == typeof(StringCollection)) return new StringCollection(json.Texts());
        if (type == typeof(string)) return json.ToString();
        if (type == typeof(byte[])) return Convert.FromHexString(json.ToString());
        if (type == typeof(DateTime))
        {
            return json.ValueKind == JsonValueKind.String && json.TryGetDateTime(out DateTime time) ? time : DateTime.FromFileTimeUtc(0);
        }
        if (type.IsEnum && json.ValueKind == JsonValueKind.String) // a state, whose Unknown is -1
        {
            return Enum.TryParse(type, json.GetString(), out object? state) ? state : Enum.ToObject(type, -1);
        }
        long bits = json.ValueKind switch
        {
            JsonValueKind.Number => json.TryGetInt64(out long small) ? small : (long)json.GetUInt64(),
            JsonValueKind.True => 1,
            _ => 0,
        };
        if (type.IsEnum) return Enum.ToObject(type, bits);
        return type == typeof(ulong) ? (ulong)bits : Convert.ChangeType(bits, type, CultureInfo.InvariantCulture);
    }
}

/// Assigns a value to a property. Type allows a private property that does not exist yet.
internal sealed record Setting(string Name, string Text = "", string[]? List = null, bool Secret = false)
{
    public bool Private { get; init; }
    public bool Delete { get; init; }
    public string Type { get; init; } = "";

    public static Setting Of(string name, object? value) => value.Unwrap() switch
    {
        PSCredential credential => Of(name, credential.Password),
        System.Security.SecureString { Length: 0 } =>
            throw new ClusterCmdletException($"The secret {name} is empty. To remove it, use Set-ClusterParameter -Delete."),
        System.Security.SecureString secret => new(name, new System.Net.NetworkCredential("", secret).Password, Secret: true),
        byte[] bytes => new(name, Convert.ToHexString(bytes)),
        IList items => new(name, List: [.. items.Cast<object>().Select(LanguagePrimitives.ConvertTo<string>)]),
        bool truth => new(name, truth ? "1" : "0"),
        Enum word => new(name, word.ToString("D")),
        DateTime time => new(name, time.ToUniversalTime().ToString("s") + "Z"),
        var other => new(name, LanguagePrimitives.ConvertTo<string>(other)),
    };
}

/// Lets a number be assigned by the words of clusctl, which are given as "low=1000 high=3000". It
/// refuses an empty value, which PowerShell would turn into 0.
[AttributeUsage(AttributeTargets.Property)]
public sealed class WordsAttribute(string words) : ArgumentTransformationAttribute
{
    public override object Transform(EngineIntrinsics engine, object? value)
    {
        if (value.Unwrap() is null or "") throw new ArgumentTransformationMetadataException("The value is empty. Give a number.");
        if (value.Unwrap() is not string text) return value!;
        string[]? known = $"{words} off=0 no=0 false=0 on=1 yes=1 true=1".Split(' ').Select(w => w.Split('=')).FirstOrDefault(w => w[0].SameName(text));
        return LanguagePrimitives.ConvertTo<ulong>(known?[1] ?? text);
    }
}
