package admin

import (
	"slices"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/internal/cluster/audit"
	"clusd/internal/cluster/survey"
	"clusd/opnums/win32"
)

// Processes returns the version and the uptime of the cluster service on each node.
func (s *Session) Processes() ([]survey.Process, []survey.Missing, error) {
	nodes, err := s.surveyed()
	if err != nil {
		return nil, nil, err
	}
	list, missing := nodes.Processes(s.ctx)
	return list, missing, nil
}

// ClusterLog searches the logs of some nodes, or of all. It needs only read access, because that log
// has neither secrets nor audit records.
func (s *Session) ClusterLog(f survey.Filter, only ...Object) (page survey.Page[survey.LogEntry], missing []survey.Missing, _ error) {
	nodes, err := s.surveyed(only...)
	if err != nil {
		return page, nil, err
	}
	if err = f.Check(); err != nil {
		return page, nil, refusef(win32.ErrInvalidParameter, "%w", err)
	}
	page, missing = nodes.Log(s.ctx, f)
	return page, missing, nil
}

// AuditLog searches the audit records of all nodes. It requires LevelAll, because the name in a
// refused logon may be a password that was typed into the wrong field.
func (s *Session) AuditLog(f survey.Filter) (page survey.Page[audit.Entry], _ []survey.Missing, err error) {
	if err = s.requireAll(); err != nil {
		return page, nil, err
	}
	if err = f.Check(); err != nil {
		return page, nil, refusef(win32.ErrInvalidParameter, "%w", err)
	}
	nodes, err := s.surveyed()
	if err != nil {
		return page, nil, err
	}
	return nodes.Audit(s.ctx, f)
}

// surveyed checks read access, and prepares to ask some nodes, or all.
func (s *Session) surveyed(only ...Object) (*survey.Cluster, error) {
	nodes, err := s.Nodes()
	if err != nil {
		return nil, err
	}
	var members *registry.Members
	err = s.read(func(tx *registry.Tx) (failed error) {
		members, failed = tx.Members()
		return failed
	}, only...)
	if err != nil {
		return nil, err
	}
	c := &survey.Cluster{Ask: s.db.AskNode, Self: s.db.NodeID()}
	for _, n := range nodes {
		if len(only) == 0 || slices.ContainsFunc(only, func(o Object) bool { return o.Key == n.Key }) {
			version := members.Find(members.ReplicaOf(lease.NodeID(n.ID))).GetVersion()
			c.Nodes = append(c.Nodes, survey.Node{ID: n.ID, Name: n.Name, Up: n.Active, Version: version})
		}
	}
	return c, nil
}
