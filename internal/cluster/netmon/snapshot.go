package netmon

import (
	"encoding/json"
	"errors"
	"strconv"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

func reportName(node uint32) string { return detect.RecordsAt + nodeID(node) }

// volatile reads a volatile record. It returns nil if the record does not exist.
func volatile(tx *registry.Tx, name string) ([]byte, error) {
	b, err := tx.Volatile(name)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	return b, err
}

// readReports reads the reports that the nodes have published.
func readReports(tx *registry.Tx, nodes []schema.Node) (map[uint32]detect.Report, error) {
	reports := make(map[uint32]detect.Report)
	for _, n := range nodes {
		b, err := volatile(tx, reportName(n.ID))
		if err != nil {
			return nil, err
		}
		var r detect.Report
		if b != nil && json.Unmarshal(b, &r) == nil { // skip reports in an unknown format
			reports[n.ID] = r
		}
	}
	return reports, nil
}

// nodeID formats a node ID as it appears in registry keys and record names.
func nodeID(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

// Snapshot is what the database records about the nodes at one moment.
type Snapshot struct {
	Nodes   []schema.Node
	Active  map[uint32]bool
	Reports map[uint32]detect.Report // of active nodes
}

// LoadSnapshot reads the nodes and their reports. It omits the reports of nodes that are down
// and of earlier incarnations.
func LoadSnapshot(tx *registry.Tx) (s Snapshot, err error) {
	if s.Nodes, err = schema.Nodes(tx); err != nil {
		return s, err
	}
	if s.Reports, err = readReports(tx, s.Nodes); err != nil {
		return s, err
	}
	states, err := tx.NodeStates()
	if err != nil {
		return s, err
	}
	s.Active = make(map[uint32]bool)
	incarnations := make(map[uint32]uint64)
	for _, state := range states {
		s.Active[state.Node], incarnations[state.Node] = state.Up, state.Incarnation
	}
	for n, r := range s.Reports {
		if !s.Active[n] || r.Incarnation != incarnations[n] {
			delete(s.Reports, n)
		}
	}
	return s, nil
}
