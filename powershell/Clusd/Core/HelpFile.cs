using System.Reflection;
using System.Xml.Linq;

namespace Microsoft.FailoverClusters.PowerShell;

/// The help of a cmdlet. The help of a parameter is its HelpMessage.
[AttributeUsage(AttributeTargets.Class)]
public sealed class HelpAttribute(string synopsis, params string[] examples) : Attribute
{
    public string Synopsis => synopsis;
    public string[] Examples => examples;
    public string Description { get; set; } = "";
}

/// Writes the help of all cmdlets in MAML, the only form that Get-Help reads for compiled cmdlets.
public static class HelpFile
{
    static readonly XNamespace Shell = "http://msh", Maml = "http://schemas.microsoft.com/maml/2004/10",
        Command = "http://schemas.microsoft.com/maml/dev/command/2004/10", Dev = "http://schemas.microsoft.com/maml/dev/2004/10";

    public static void Save(string path) => new XElement(Shell + "helpItems",
        new XAttribute("schema", "maml"),
        new XAttribute(XNamespace.Xmlns + "maml", Maml), new XAttribute(XNamespace.Xmlns + "command", Command), new XAttribute(XNamespace.Xmlns + "dev", Dev),
        typeof(HelpFile).Assembly.GetExportedTypes().Where(type => type.IsDefined(typeof(HelpAttribute))).Select(Describe)).Save(path);

    static XElement Paragraph(string text) => new(Maml + "description", new XElement(Maml + "para", text));

    static XElement Describe(Type type)
    {
        var (cmdlet, help) = (type.GetCustomAttribute<CmdletAttribute>()!, type.GetCustomAttribute<HelpAttribute>()!);
        string name = $"{cmdlet.VerbName}-{cmdlet.NounName}";
        List<XElement> parameters = [.. type.GetProperties().Where(p => p.IsDefined(typeof(ParameterAttribute))).Select(Describe)];
        if (cmdlet.SupportsShouldProcess)
        {
            parameters.Add(Parameter("WhatIf", typeof(SwitchParameter), new(), "Shows what would happen, and changes nothing."));
            parameters.Add(Parameter("Confirm", typeof(SwitchParameter), new(), "Asks before each change."));
        }
        parameters = [.. parameters.OrderBy(p => p.Attribute("position")!.Value, StringComparer.Ordinal)];
        return new XElement(Command + "command",
            new XElement(Command + "details", new XElement(Command + "name", name), Paragraph(help.Synopsis)),
            Paragraph($"{help.Synopsis} {help.Description}".TrimEnd()),
            new XElement(Command + "syntax", new XElement(Command + "syntaxItem", new XElement(Maml + "name", name), parameters)),
            new XElement(Command + "parameters", parameters),
            new XElement(Command + "examples", help.Examples.Select((code, i) =>
                new XElement(Command + "example", new XElement(Maml + "title", $"Example {i + 1}"), new XElement(Dev + "code", code)))));
    }

    static XElement Describe(PropertyInfo property)
    {
        ParameterAttribute use = property.GetCustomAttributes<ParameterAttribute>().First();
        string text = property.GetCustomAttribute<UnsupportedAttribute>() is { } refused ? $"Does not work with clusd. {refused.Alternative}" : use.HelpMessage;
        XElement parameter = Parameter(property.Name, property.PropertyType, use, text);
        parameter.SetAttributeValue("globbing", property.IsDefined(typeof(SupportsWildcardsAttribute)));
        parameter.SetAttributeValue("aliases", string.Join(", ", property.GetCustomAttribute<AliasAttribute>()?.AliasNames ?? []));
        return parameter;
    }

    static XElement Parameter(string name, Type type, ParameterAttribute use, string text) => new(Command + "parameter",
        new XAttribute("required", use.Mandatory),
        new XAttribute("position", use.Position < 0 ? "named" : use.Position),
        new XAttribute("pipelineInput", use.ValueFromPipeline || use.ValueFromPipelineByPropertyName),
        new XElement(Maml + "name", name), Paragraph(text),
        type == typeof(SwitchParameter) ? null : new XElement(Command + "parameterValue", new XAttribute("required", true), type.Name),
        new XElement(Dev + "type", new XElement(Maml + "name", type.Name)));
}
