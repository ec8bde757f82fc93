@{
    RootModule        = 'FailoverClusters.psm1'
    ModuleVersion     = '1.0.0'
    GUID              = 'b94d27c1-58ae-4f06-8c3b-71a5e0d9f2c8'
    Author            = 'The clusd authors'
    Description       = 'Offers the module Clusd to scripts that ask for FailoverClusters. Not for Windows.'
    PowerShellVersion = '7.5'
    CmdletsToExport   = '*'
    AliasesToExport   = @()
    VariablesToExport = @()
    FunctionsToExport = @()
}
