// Package cmdlets holds the table of Microsoft's FailoverClusters cmdlets, cmdlets.csv. Its tests
// compare the table with the server, with the tests that it names, with docs/reference/windows-cmdlets.md and
// with packaging/windows/Test-Clusd.ps1. After a change, update the page with
//
//	go test ./internal/frontend/cmdlets -update
//
// The column calls lists ClusAPI methods and control codes by name. Other calls have a prefix:
// svcctl:METHOD, wmi:CLASS or wmi:CLASS.METHOD, csvp:METHOD, and other:TEXT. A leading ! marks a
// call that is refused. The column test has the form DIRECTORY.FUNCTION.
package cmdlets
