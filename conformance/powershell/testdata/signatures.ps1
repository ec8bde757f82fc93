# Prints the cmdlets of the module as JSON, in the terms of parameters.tsv.
Import-Module Clusd
$common = [System.Management.Automation.Cmdlet]::CommonParameters

function Get-Facts($Parameter) {
    $uses = @($Parameter.ParameterSets.Values)
    $position = @($uses.Position | Where-Object { $_ -ge 0 })
    $pipeline = @(
        if ($uses.ValueFromPipeline -contains $true) { 'ByValue' }
        if ($uses.ValueFromPipelineByPropertyName -contains $true) { 'ByPropertyName' }
    )
    $type = $Parameter.ParameterType
    $values = @(if ($type.IsEnum) { [enum]::GetNames($type) } else { $Parameter.Attributes.ValidValues | Where-Object { $_ } })
    @{
        type      = $type.Name
        position  = if ($position.Count) { "$($position[0])" } else { 'named' }
        aliases   = if ($Parameter.Aliases.Count) { $Parameter.Aliases -join ',' } else { '-' }
        mandatory = "$($uses.IsMandatory -contains $true)"
        pipeline  = if ($pipeline) { $pipeline -join ',' } else { '-' }
        values    = $values -join ','
    }
}

$cmdlets = @{}
foreach ($command in (Get-Module Clusd).ExportedFunctions.Values) {
    $help = $command.ScriptBlock.Ast.GetHelpContent()
    $parameters = @{}
    foreach ($parameter in $command.Parameters.Values | Where-Object Name -NotIn $common) {
        $parameters[$parameter.Name] = Get-Facts $parameter
    }
    $cmdlets[$command.Name] = @{ synopsis = "$($help.Synopsis)".Trim(); examples = $help.Examples.Count; parameters = $parameters }
}
ConvertTo-Json -Depth 5 $cmdlets
