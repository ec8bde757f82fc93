using System.Net;

namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterResourceDependencyReport"), OutputType(typeof(FileInfo))]
[Help("Writes the dependencies of resources to an HTML file in a new temporary directory, and returns the file.",
    "Get-ClusterResourceDependencyReport -Group Shop | Copy-Item -Destination ~")]
public sealed class GetClusterResourceDependencyReportCommand : ObjectCommand
{
    DirectoryInfo? directory;

    [Parameter(HelpMessage = "Reports on this resource and all that it depends on, also indirectly."), ValidateNotNullOrEmpty]
    public string? Resource { get; set; }

    [Parameter(HelpMessage = "Reports on the resources of this group."), ValidateNotNullOrEmpty]
    public string? Group { get; set; }

    private protected override void Run() =>
        EachOf([(nameof(Resource), Kind.Of<ClusterResource>(), Resource), (nameof(Group), Kind.Of<ClusterGroup>(), Group)], input =>
        {
            Connection at = At(input);
            ClusterObject subject = at.Get(input.Kind, input.Key);
            string page = Page(at, subject);
            directory ??= Directory.CreateTempSubdirectory("clusd-report-");
            // Only characters that every file system takes, and that Copy-Item does not read as wildcards.
            string stem = string.Concat(subject.Name.Take(40).Concat($"-{subject.Id}").Select(c => char.IsLetterOrDigit(c) ? c : '-'));
            string path = Path.Combine(directory.FullName, stem.TrimStart('-') + ".html");
            File.WriteAllText(path, page);
            WriteObject(new FileInfo(path));
        });

    static List<ClusterResource> WithProviders(Connection at, ClusterResource resource)
    {
        List<ClusterResource> members = at.Members(resource.OwnerGroup), found = [resource];
        for (int i = 0; i < found.Count; i++)
        {
            string ids = at.Part(found[i], "dependency-ids").ToString();
            found.AddRange(members.FindAll(one => ids.Contains($"[{one.Id}]", StringComparison.OrdinalIgnoreCase) && !found.Contains(one)));
        }
        return found;
    }

    static string Page(Connection at, ClusterObject subject)
    {
        static string Line(string tag, params object[] cells) =>
            $"<tr>{string.Concat(cells.Select(cell => $"<{tag}>{WebUtility.HtmlEncode(cell.ToString())}</{tag}>"))}</tr>";
        List<ClusterResource> resources = subject is ClusterGroup group ? at.Members(group) : WithProviders(at, (ClusterResource)subject);
        string title = WebUtility.HtmlEncode($"Dependencies of the {subject.Kind.Noun} {subject} in {at.GetCluster()}");
        return $$"""
            <!DOCTYPE html>
            <html lang="en">
            <head>
            <meta charset="utf-8"/>
            <title>{{title}}</title>
            <style>
            body { font-family: sans-serif } table { border-collapse: collapse }
            th, td { border: 1px solid #999; padding: .3em .6em; text-align: left }
            </style>
            </head>
            <body>
            <h1>{{title}}</h1>
            <p>As of {{DateTime.UtcNow:u}}</p>
            <table>
            {{Line("th", "Resource", "Type", "State", "Depends on")}}
            {{string.Join('\n', resources.Select(one => Line("td", one.Name, one.Type, one.State, at.Part(one, "dependency"))))}}
            </table>
            </body>
            </html>

            """;
    }
}
