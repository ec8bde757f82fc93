// Package workload is the interface between general code and the types of clones that keep their
// own record of who has the data. The engine, the operations and the metrics ask a Workload, and
// know none by name. The package all finds the one for a type.
//
// A Workload does no I/O. Its agent, which runs the instances, is a package below it.
package workload

import (
	"net/netip"

	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
)

// Workload interprets the record of a clone and the reports of its instances.
type Workload interface {
	// Type returns the name of the resource type.
	Type() string
	// ReportAttribute returns the name of the node attribute in which an instance reports.
	ReportAttribute(clone string) string

	// Describe completes the description of an instance for clients. report is "" unless the
	// instance is online and has reported.
	Describe(report, record string, p Properties, i *clones.Instance)
	// Observe adds a clone to the snapshot by which the health of the cluster is judged.
	Observe(c *Clone, s *health.Snapshot)
	// Prospect says what becomes of an instance that cannot be promoted now.
	Prospect(report string) failover.Prospect
	// Holders returns sets of nodes, each of which has every acknowledged write. A set may name a
	// node that has no candidate.
	Holders(record string, candidates []Candidate) ([][]string, error)

	// Metrics lists the metrics that Measure sets.
	Metrics() []Metric
	// Measure sets the metrics of a clone.
	Measure(c *Clone, g Gauges)
}

// Database is a Workload whose instances are servers that follow the primary over the network.
type Database interface {
	// Port returns the TCP port at which the other nodes must reach an instance.
	Port(p Properties) uint16
	// Built reports whether an instance of a new clone has done its part. The creation ends once all
	// instances have.
	Built(report string, instances int) bool
	// FailedOver reports whether a record shows a second promotion, which ends the creation too.
	FailedOver(record string) bool
}

// Disk is a Workload whose primary role provides a block device.
type Disk interface {
	// Device returns the paths of the device. fileSystem is the one that clusd makes on it, or "".
	Device(clone string, p Properties) (paths []string, fileSystem string)
}

// Properties are the private properties of a clone or an instance. A missing one is zero.
type Properties interface {
	Text(name string) string
	Texts(name string) []string
	Number(name string) uint32
}

// Clone is what the cluster knows of one clone.
type Clone struct {
	Name, Type string
	Properties Properties
	Record     string
	New        bool       // a Database whose creation has not ended
	Instances  []Instance // without those of evicted nodes

	ClientNetworks []netip.Prefix // the networks of the cluster that are for clients
}

// Instance is the instance of a Clone on one node.
type Instance struct {
	Node     string
	Group    string // ID
	Online   bool   // it is online, and its node is up
	Promoted bool   // the primary role is online on its node
	Report   string // "" unless it is online and has reported
}

// Candidate is an instance as the planner sees it.
type Candidate struct {
	Node   string
	Online bool
	Fit    bool // it is online, and its promotion score allows a promotion
}

// Metric is a family of gauges.
type Metric struct {
	Name, Help string
	Labels     []string
	States     []string // the values of the last label, if that is a state
}

// InstanceMetric returns a metric with the labels clone and node.
func InstanceMetric(name, help string) Metric {
	return Metric{Name: name, Help: help, Labels: []string{"clone", "node"}}
}

// Gauges receives the values of metrics.
type Gauges interface {
	Set(m Metric, value float64, labels ...string)
	SetBool(m Metric, ok bool, labels ...string)
	// SetState sets the gauge of one state to 1, and those of the other states to 0.
	SetState(m Metric, state string, labels ...string)
}
