namespace Microsoft.FailoverClusters.PowerShell;

/// A cmdlet whose objects are piped, or named together with -Cluster.
public abstract class ObjectCommand : ClusterCommand
{
    [Parameter(ValueFromPipeline = true, HelpMessage = "The object to use or its cluster, as a Get cmdlet returns it."), ValidateNotNull]
    public virtual PSObject? InputObject { get; set; }

    [Parameter(HelpMessage = ClusterHelp), ValidateNotNullOrEmpty]
    public virtual string? Cluster { get; set; }

    /// The input. -InputObject may be a list.
    private protected List<object?> RawInputs =>
        InputObject == null ? [] : [.. LanguagePrimitives.GetEnumerable(InputObject)?.Cast<object?>() ?? [InputObject]];

    /// The input, or else the cluster.
    private protected List<ClusterObject> Inputs =>
        InputObject == null ? [Connect(Cluster).Refer<Cluster>("")!] : [.. RawInputs.Select(ToObject)];

    /// The connection to the cluster that is piped or named. Any other input is an error.
    private protected Connection Connection => Inputs is [Cluster one]
        ? At(one)
        : throw new ClusterCmdletException($"The input '{InputObject}' is no cluster. Pipe the output of Get-Cluster.");

    private protected ClusterObject ToObject(object? input)
    {
        if (input.Unwrap() is ClusterObject live) return live;
        if (input is PSObject copy)
        {
            if (copy.Properties[ClusterNetworkInterface.NodeMember]?.Value is ClusterNode node) return node;
            if (Kind.All.FirstOrDefault(k => copy.TypeNames.Contains($"Deserialized.{k.Type.FullName}")) is { } kind) return Revive(kind, copy);
        }
        throw new ClusterCmdletException($"The input '{input}' is no object of a cluster. Pipe the output of a Get-Cluster* cmdlet.");
    }

    /// Finds the object for a copy that a job has sent or received. A copy knows only the name of its
    /// cluster, so its IDs must match too.
    ClusterObject Revive(Kind kind, PSObject copy)
    {
        static string Text(PSObject from, string property) => $"{from.Properties[property]?.Value}";
        string cluster = Cluster ?? Text(copy, kind == Kind.Of<Cluster>() ? "Name" : "Cluster");
        ClusterObject found = Connect(cluster).Get(kind, Text(copy, "Name"));
        return found.Id == Text(copy, "Id") && (found is not ClusterNode node || node.NodeInstanceID == Text(copy, "NodeInstanceID"))
            ? found
            : throw new ClusterCmdletException($"The {kind.Noun} '{found}' of '{cluster}' is not the one in the input. Get it again.", ErrorCategory.ObjectNotFound);
    }

    /// Runs a step for each object that is named or piped. Names are never patterns here, and no name
    /// never means all.
    private protected void Each<T>(string[]? names, Action<T> step, string parameter = "Name") where T : ClusterObject
    {
        string noun = Kind.Of<T>().Noun;
        List<ClusterObject> inputs = Inputs;
        if ((names != null) != inputs is [Cluster _]) throw new ClusterCmdletException($"Either name the {noun} with -{parameter}, or pipe it.");
        if (names != null)
        {
            AttemptEach(names, name =>
            {
                T target = At(inputs[0]).Get<T>(name);
                Attempt(target, () => step(target));
            });
            return;
        }
        if (inputs.Find(one => one is not T) is { } other)
        {
            throw new ClusterCmdletException($"The input '{other}' is no {noun}. Pipe a {noun}, or name it with -{parameter}.");
        }
        AttemptEach(inputs, one =>
        {
            one.FollowRename(At(one));
            step((T)one);
        });
    }

    private protected void Each<T>(string? name, Action<T> step, string parameter = "Name") where T : ClusterObject =>
        Each(name == null ? null : new[] { name }, step, parameter);

    /// Is Each for a cmdlet whose default is the node that this machine is.
    private protected void EachNode(string[]? names, Action<ClusterNode> step) =>
        Each(names ?? (Inputs is [Cluster _] ? [Connection.ThisNode().Name] : null), step);

    /// Runs a step for the object that one of several parameters names, or for such piped objects.
    private protected void EachOf((string Parameter, Kind Kind, string? Name)[] choices, Action<ClusterObject> step)
    {
        List<ClusterObject> inputs = Inputs;
        var named = choices.Where(choice => choice.Name != null).ToList();
        if (named is [var only] && inputs is [Cluster cluster])
        {
            inputs = [At(cluster).Get(only.Kind, only.Name!)];
        }
        else if (named.Count > 0 || !inputs.All(one => choices.Any(choice => choice.Kind == one.Kind)))
        {
            throw new ClusterCmdletException($"Either give one of {string.Join(", ", choices.Select(c => "-" + c.Parameter))}, or pipe such an object.");
        }
        AttemptEach(inputs, step);
    }
}

/// A cmdlet that lists the objects of one kind, or those that belong to its input.
public abstract class GetCommand<T> : ObjectCommand where T : ClusterObject
{
    [Parameter(Position = 0, HelpMessage = "The names, which may have wildcards. The default is all."), ValidateNotNullOrEmpty, SupportsWildcards]
    public string[]? Name { get; set; }

    /// Returns the objects that belong to one of another kind, or null if there can be none.
    private protected virtual IEnumerable<T>? Related(Connection at, ClusterObject parent) => null;

    private protected virtual void Write(List<T> found) => WriteObject(found, enumerateCollection: true);

    private protected sealed override void Run()
    {
        List<ClusterObject> parents = Inputs;
        if (Name == null) Write(Below(parents));
        else AttemptEach(Name, name => Write(Select(parents, name)));
    }

    List<T> Select(List<ClusterObject> parents, string name) =>
        // Only the list has the spelling of a type's name.
        parents is [Cluster cluster] && typeof(T) != typeof(ClusterResourceType) && !WildcardPattern.ContainsWildcardCharacters(name)
            ? [At(cluster).Get<T>(name)]
            : Below(parents).Matching(name, one => one.Name, Kind.Of<T>().Noun);

    List<T> Below(List<ClusterObject> parents) => [.. parents.SelectMany(parent => parent switch
    {
        Cluster _ => At(parent).List<T>(),
        T => [At(parent).Get<T>(parent.Key)],
        _ => Related(At(parent), At(parent).Get(parent.Kind, parent.Key))
            ?? throw new ClusterCmdletException($"The {parent.Kind.Noun} '{parent}' has no {Kind.Of<T>().Noun}. Pipe the cluster, or give a name."),
    })];
}

/// A cmdlet that deletes objects, and asks first.
public abstract class RemoveCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = "The exact names."), ValidateNotNullOrEmpty]
    public string[]? Name { get; set; }

    [Parameter(HelpMessage = ForceHelp)]
    public SwitchParameter Force { get; set; }

    [Parameter(HelpMessage = ReasonHelp)]
    public string? Reason { get; set; }
}
