// Package postgres is the workload PostgreSQL. The package rule decides which member has the data,
// and the package agent runs the servers. DESIGN.md has the proof.
package postgres

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	api "clusd/internal/api/postgres"
	"clusd/internal/workload"
	"clusd/internal/workload/postgres/rule"
)

// Workload implements workload.Workload and workload.Database.
type Workload struct{}

var _ workload.Database = Workload{}

// Type returns the name of the resource type.
func (Workload) Type() string { return api.Type }

// ReportAttribute returns the name of the node attribute in which an instance reports.
func (Workload) ReportAttribute(clone string) string { return api.ReportAttribute(clone) }

// Describe adds the report of an instance, and what follows from it. The record overrules a standby
// that has yet to notice that it is not listed.
func (Workload) Describe(report, record string, p workload.Properties, i *clones.Instance) {
	r := api.DecodeReport(report)
	if r == nil {
		return
	}
	if stored, err := rule.DecodeRecord(record); err == nil && stored.NamesData() {
		listed := slices.ContainsFunc(stored.Standbys, func(m rule.Member) bool { return strings.EqualFold(m.Node, i.Node) })
		r.Synchronous = r.Synchronous && listed
	}
	i.Database = r
	i.Behind = !i.Promoted && r.State != api.Primary && !r.Synchronous
	i.SettingsPending = settingsPending(r, p)
}

// settingsPending reports whether an instance has yet to try the settings that are stored for it.
func settingsPending(r *api.Report, p workload.Properties) bool {
	if r.Settings == "" { // a new primary first makes the application's database
		refused := slices.ContainsFunc(r.Findings, func(f api.Finding) bool { return f.Kind == api.SettingRefused })
		return r.State == api.Primary && !refused && p.Text(api.PropDatabase) != ""
	}
	return r.Settings != api.Digest(p.Texts(api.PropParameters), p.Texts(api.PropAccessRules))
}

// Observe adds a database to a snapshot.
func (Workload) Observe(c *workload.Clone, s *health.Snapshot) {
	s.Databases = append(s.Databases, observe(c))
}

func observe(c *workload.Clone) health.Database {
	d := health.Database{Name: c.Name}
	foundData := false
	for _, i := range c.Instances {
		instance := health.DatabaseInstance{Node: i.Node, Group: i.Group, Promoted: i.Promoted}
		if i.Online {
			instance.Report = cmp.Or(api.DecodeReport(i.Report), &api.Report{State: api.Starting})
			foundData = foundData || instance.Report.State == api.Waiting
		}
		d.Instances = append(d.Instances, instance)
	}
	// A new clone that finds the data of an earlier one waits for an administrator.
	d.New = c.New && (c.Record != "" || !foundData)
	d.Allow = admitted(c.Properties)
	if d.Allow != nil {
		d.Networks = c.ClientNetworks
	}
	return d
}

// admitted returns the networks that a database admits, or nil if other rules may admit clients.
func admitted(p workload.Properties) (allow []netip.Prefix) {
	if len(p.Texts(api.PropAccessRules)) > 0 {
		return nil
	}
	for _, text := range p.Texts(api.PropAllow) {
		if network, invalid := api.ParseAllow(text); invalid == nil { // the instances report an invalid one
			allow = append(allow, network)
		}
	}
	return allow
}

// Prospect says what becomes of an instance that cannot be promoted now.
func (Workload) Prospect(report string) failover.Prospect {
	switch r := api.DecodeReport(report); {
	case r == nil:
	case r.State == api.Starting, r.AwaitsRoom():
		return failover.ProspectBusy
	case r.State == api.Empty, r.State == api.Copying, r.State == api.Rewinding:
		return failover.ProspectEmpty
	}
	return ""
}

// Holders returns the primary, which has every commit, and its synchronous standbys, which have
// every commit together.
func (Workload) Holders(record string, _ []workload.Candidate) ([][]string, error) {
	r, err := rule.DecodeRecord(record)
	if err != nil || r.Primary.Node == "" {
		return nil, err
	}
	sets := [][]string{{r.Primary.Node}}
	var standbys []string
	for _, m := range r.Standbys {
		standbys = append(standbys, m.Node)
	}
	if standbys != nil {
		sets = append(sets, standbys)
	}
	return sets, nil
}

// Port returns the TCP port of the servers.
func (Workload) Port(p workload.Properties) uint16 {
	return uint16(cmp.Or(p.Number(api.PropPort), api.DefaultPort))
}

// Built reports whether an instance is in sync, or is a primary that is meant to be alone.
func (Workload) Built(report string, instances int) bool {
	r := api.DecodeReport(report)
	return r != nil && (r.InSync() || instances == 1 && r.State == api.Primary)
}

// FailedOver reports whether a record is that of a database after its second promotion.
func (Workload) FailedOver(record string) bool {
	r, err := rule.DecodeRecord(record)
	return err == nil && r.Term > 1
}
