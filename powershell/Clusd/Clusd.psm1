Set-StrictMode -Version 3.0

foreach ($directory in 'Private', 'Public') {
    foreach ($file in [IO.Directory]::GetFiles((Join-Path $PSScriptRoot $directory), '*.ps1') | Sort-Object) {
        . $file
    }
}

Register-ClusdProperty
$ExecutionContext.SessionState.Module.OnRemove = { Unregister-ClusdProperty }

Export-ModuleMember -Function '*-Cluster*'
