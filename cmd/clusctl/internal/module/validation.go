package module

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/disks"
	"clusd/internal/api/report"
	"clusd/internal/frontend/exit"
)

// Check describes a check of a cluster or of machines, in one of Microsoft's categories.
type Check struct {
	id                                 string
	Category, DisplayName, Description string
}

const (
	clusterCategory = "Cluster Configuration"
	systemCategory  = "System Configuration"
)

var diskList = Check{"disks", "Storage", "List Potential Cluster Disks", "The disks of the nodes, and whether they are available."}

var checks = []Check{
	{"quorum", clusterCategory, "Validate Quorum Configuration", "The votes and the witness."},
	{"fencing", clusterCategory, "Validate Fencing", "The watchdogs and the fence devices."},
	{"programs", clusterCategory, "Validate Resource Programs", "The nodes have the programs of the resources."},
	{"groups", clusterCategory, "Validate Resource Status", "The states of the groups and clones."},
	{"claims", clusterCategory, "Validate Resource Claims", "The addresses, disks and services of the resources."},
	{"backup", clusterCategory, "Validate Backups", "The backups of the cluster's database."},
	{"limits", clusterCategory, "Validate Limits", "The settings that limit what clusd promises."},
	{"nodes", "Inventory", "List Cluster Nodes", "All nodes answer."},
	{"membership", "Inventory", "List Cluster Membership", "No new machine belongs to another cluster."},
	{"network", "Network", "Validate Network Communication", "The paths between the nodes, and their MTU."},
	{"addresses", "Network", "Validate IP Configuration", "Each new machine has its own address."},
	{"ports", "Network", "Validate Firewall Configuration", "The cluster's ports are open."},
	{"names", "Network", "Validate Names", "The names of the machines."},
	{"disk", "Storage", "Validate Database Disk", "The disk of each node's database."},
	diskList,
	{"access", systemCategory, "Validate Access", "Commands run as root on each new machine."},
	{"versions", systemCategory, "Validate Software Update Levels", "All machines have the same version of clusd."},
	{"clocks", systemCategory, "Validate Clocks", "The clocks agree."},
	{"kerberos", systemCategory, "Validate Active Directory Configuration", "The keys for Kerberos."},
}

// preconditions are the checks whose failure can keep all others from seeing a machine.
var preconditions = []string{"nodes", "access", "versions", "membership"}

// checkOf also describes a check that a newer server has added.
func checkOf(result *report.Check) Check {
	if i := slices.IndexFunc(checks, func(c Check) bool { return c.id == result.ID }); i >= 0 {
		return checks[i]
	}
	return Check{id: result.ID, Category: clusterCategory, DisplayName: result.Title}
}

func (c Check) isCalled(name string) bool {
	return strings.EqualFold(name, c.Category) || strings.EqualFold(name, c.DisplayName)
}

// CheckFilter selects checks by their names or categories.
type CheckFilter struct{ Include, Ignore []string }

func (f *CheckFilter) omits(c Check) bool {
	return slices.ContainsFunc(f.Ignore, c.isCalled) || len(f.Include) > 0 && !slices.ContainsFunc(f.Include, c.isCalled)
}

// AddDiskList adds the result of list to a report, if that check is selected.
func (f *CheckFilter) AddDiskList(r *report.Report, list func() ([]disks.Disk, error)) {
	if f.omits(diskList) {
		return
	}
	found, err := list()
	c := report.Check{ID: diskList.id, Title: "Potential cluster disks", Status: report.Pass, Summary: fmt.Sprint("disks: ", len(found))}
	if err != nil {
		c.Status, c.Summary = report.Warning, "they cannot be listed: "+err.Error()
	}
	for _, d := range found {
		message := fmt.Sprintf("%s (%d MiB): %s", d.Link, d.Size>>20, cmp.Or(d.Problem, "available"))
		c.Findings = append(c.Findings, report.Finding{Status: report.Pass, Message: message})
	}
	r.Checks = append(r.Checks, c)
}

// List returns the selected checks.
func (f *CheckFilter) List() []Check { return slices.DeleteFunc(slices.Clone(checks), f.omits) }

// Apply removes the other checks from a report, unless they are preconditions that have failed. It
// returns the included names for which the report has no check.
func (f *CheckFilter) Apply(r *report.Report) (untested []string, err error) {
	untested = slices.Clone(f.Include)
	var kept []report.Check
	r.Status = report.Skipped
	for _, result := range r.Checks {
		c := checkOf(&result)
		untested = slices.DeleteFunc(untested, c.isCalled)
		if hides := result.Status == report.Error && slices.Contains(preconditions, c.id); f.omits(c) && !hides {
			continue
		}
		if kept = append(kept, result); result.Status.Rank() > r.Status.Rank() {
			r.Status = result.Status
		}
	}
	if r.Checks = kept; kept == nil {
		return nil, exit.Usagef("clusd has none of the selected tests for these machines: see Test-Cluster -List")
	}
	return untested, nil
}
