namespace Microsoft.FailoverClusters.PowerShell;

/// The way to one cluster. Name is the value of -Cluster, and empty for the default. The caller
/// gets the warnings, and can cancel a call.
internal sealed class Connection(string name, Cmdlet? caller, RowCache? cache = null)
{
    static readonly JsonSerializerOptions options = new() { Converters = { new TextWithoutNul() } };
    readonly RowCache rows = cache ?? new RowCache();

    public string Name => name;

    /// Returns the connection for an object, which outlives its cmdlet and may change threads.
    public Connection Detach() => caller == null ? this : new Connection(name, null, rows);

    /// Runs a command of clusctl, and returns its output. Put "--" before names.
    public string Run(IEnumerable<string> args, string input = "")
    {
        try
        {
            return Call(new { Cluster = name, Args = args, Input = input }).Text("output");
        }
        finally
        {
            RowCache.ExpireAll();
        }
    }

    /// Runs a command with "-o json".
    public JsonElement Json(IEnumerable<string> args, string input = "") => Parse(Run(["-o", "json", .. args], input));

    /// Runs "clusctl module OPERATION".
    public JsonElement Request(string operation, object request) => Parse(Run(["module", operation], Encode(request)));

    public static string Encode(object request) => JsonSerializer.Serialize(request, options);

    static JsonElement Parse(string text) => JsonDocument.Parse(text.Length > 0 ? text : "null").RootElement;

    public Cluster GetCluster() => Get<Cluster>("");

    /// Returns the node that this machine is.
    public ClusterNode ThisNode() => Get<ClusterNode>(Request("this-node", new { }).GetString()!);

    /// Returns the object with exactly this name or ID.
    public T Get<T>(string key) where T : ClusterObject => (T)Get(Kind.Of<T>(), key);

    public ClusterObject Get(Kind kind, string key) => Make(kind, Find(kind, key));

    public List<T> List<T>() where T : ClusterObject => Make<T>(rows.All(new Query(Kind.Of<T>().Noun), Read));

    public List<ClusterResource> Members(ClusterGroup group) =>
        Make<ClusterResource>(rows.Select(new Query("resource", Group: group.Name), Read));

    /// Returns an object that asks the cluster when more than its name is read.
    public T? Refer<T>(string? key) where T : ClusterObject =>
        string.IsNullOrEmpty(key) && typeof(T) != typeof(Cluster) ? null : (T)Kind.Of<T>().Create().Bind(Detach(), key ?? "", null);

    /// Returns a fact of an object that its row leaves out, such as "parameters".
    public JsonElement Part(ClusterObject of, string part) => Find(of.Kind, of.Key, part)["Part"];

    public Row Find(Kind kind, string key, string part = "")
    {
        if (key.Length == 0 && kind != Kind.Of<Cluster>()) throw new ClusterCmdletException($"The name of the {kind.Noun} is empty.");
        return rows.Select(new Query(kind.Noun, key, Part: part), Read)[0];
    }

    /// Asks the cluster, and never the cache.
    public Row[] Read(Query query) => [.. Call(new { Cluster = name, Read = query }).Items("rows").Select(row => new Row(row))];

    ClusterObject Make(Kind kind, Row row) => kind.Create().Bind(Detach(), row.Text("Name"), row);

    List<T> Make<T>(Row[] found) where T : ClusterObject => [.. found.Select(row => (T)Make(Kind.Of<T>(), row))];

    public void Warn(string text)
    {
        if (caller != null) caller.WriteWarning(text);
        else if (System.Management.Automation.Runspaces.Runspace.DefaultRunspace != null) ScriptBlock.Create("Write-Warning $args[0]").Invoke(text);
    }

    JsonElement Call(object call)
    {
        JsonElement reply = ClusctlProcess.Ask(Encode(call), caller);
        if (reply.TryGetProperty("error", out JsonElement error)) throw Failure(error, reply.Text("output"));
        foreach (string line in reply.Text("notes").Lines())
        {
            string warning = line.Without("clusctl: ").Without("warning: ");
            if (warning != line) Warn(warning);
            else caller?.WriteVerbose(line);
        }
        return reply;
    }

    static ClusterCmdletException Failure(JsonElement error, string output)
    {
        int exitCode = error.GetProperty("exitCode").GetInt32();
        ErrorCategory category = exitCode switch
        {
            2 => ErrorCategory.InvalidArgument,
            3 => ErrorCategory.PermissionDenied,
            4 => ErrorCategory.ObjectNotFound,
            5 => ErrorCategory.ConnectionError,
            7 => ErrorCategory.OperationTimeout,
            _ => ErrorCategory.InvalidOperation,
        };
        int code = error.TryGetProperty("win32", out JsonElement win32) ? (int)win32.GetUInt32() : 0;
        return new ClusterCmdletException(error.Text("message"), category, code) { ExitCode = exitCode, Output = output };
    }

    /// The protocol ends a text at a NUL, so the rest of a name or value would be lost.
    sealed class TextWithoutNul : System.Text.Json.Serialization.JsonConverter<string>
    {
        public override string? Read(ref Utf8JsonReader reader, Type type, JsonSerializerOptions options) => reader.GetString();

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Contains('\0') ? throw new ClusterCmdletException("A name or value contains a NUL character. Remove it.") : value);
    }
}
