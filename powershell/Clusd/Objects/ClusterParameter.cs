namespace Microsoft.FailoverClusters.PowerShell;

/// A private property. Changing it changes the cluster only when it is piped to Set-ClusterParameter.
public sealed class ClusterParameter(ClusterObject clusterObject, string name, object? value, bool isReadOnly, ClusterParameterType type)
    : ShortNamed
{
    /// Each type with its name in clusctl and the type of its values.
    static readonly (ClusterParameterType Type, string Word, Type Value)[] types =
    [
        (ClusterParameterType.String, "string", typeof(string)),
        (ClusterParameterType.ExpandString, "expand", typeof(string)),
        (ClusterParameterType.ExpandedString, "expanded", typeof(string)),
        (ClusterParameterType.StringCollection, "list", typeof(StringCollection)),
        (ClusterParameterType.UInt16, "word", typeof(ushort)),
        (ClusterParameterType.UInt32, "dword", typeof(uint)),
        (ClusterParameterType.UInt64, "qword", typeof(ulong)),
        (ClusterParameterType.Int32, "long", typeof(int)),
        (ClusterParameterType.Int64, "qlong", typeof(long)),
        (ClusterParameterType.DateTime, "time", typeof(DateTime)),
        (ClusterParameterType.ByteArray, "binary", typeof(byte[])),
        (ClusterParameterType.ByteArray, "security", typeof(byte[])),
    ];

    public ClusterParameter(ClusterObject clusterObject, string name, object? value) : this(clusterObject, name, value, TypeOf(value)) { }

    public ClusterParameter(ClusterObject clusterObject, string name, object? value, ClusterParameterType type)
        : this(clusterObject, name, value, false, type) { }

    public ClusterObject ClusterObject { get; } = clusterObject ?? throw new ArgumentNullException(nameof(clusterObject));
    public string Name => name;
    public bool IsReadOnly => isReadOnly;
    public ClusterParameterType ParameterType => type;
    public string Type => type.ToString();
    public object? Value { get; set; } = value;

    /// The value as it was read, if storing that would do harm or fail. A secret reads as empty.
    string? unfit;

    /// Reports whether the parameter still has such a value.
    internal bool IsWithheld => unfit == Encoded;

    string Encoded => JsonSerializer.Serialize(Setting.Of(name, Value));

    internal static ClusterParameter Decode(ClusterObject owner, JsonElement json)
    {
        var known = types.FirstOrDefault(t => t.Word == json.Text("Type"), (Type: ClusterParameterType.Unknown, Word: "", Value: typeof(string)));
        bool unset = known.Value.IsValueType && json.Text("Value") == "";
        object read = unset ? "" : Values.Decode(json.Field("Value"), known.Value);
        var parameter = new ClusterParameter(owner, json.Text("Name"), read, json.IsTrue("ReadOnly"), known.Type);
        if (unset || parameter.IsReadOnly || json.IsTrue("Concealed")) parameter.unfit = parameter.Encoded;
        return parameter;
    }

    internal Setting ToSetting(bool create, bool delete) => Setting.Of(name, Value) with
    {
        Private = true, Delete = delete, Type = create ? types.FirstOrDefault(t => t.Type == type, types[0]).Word : "",
    };

    static ClusterParameterType TypeOf(object? value) => value.Unwrap() switch
    {
        byte[] => ClusterParameterType.ByteArray,
        IList => ClusterParameterType.StringCollection,
        int and < 0 => ClusterParameterType.Int32,
        bool or Enum or int or uint => ClusterParameterType.UInt32,
        ushort => ClusterParameterType.UInt16,
        long or ulong => ClusterParameterType.UInt64,
        DateTime => ClusterParameterType.DateTime,
        _ => ClusterParameterType.String,
    };
}
