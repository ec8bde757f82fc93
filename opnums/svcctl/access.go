package svcctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/opnums/admin"
)

// Rights on the manager and on a service ([MS-SCMR] 3.1.4).
const (
	managerConnect   sd.Mask = 0x0001
	managerEnumerate sd.Mask = 0x0004
	managerQueryLock sd.Mask = 0x0010
	managerAll       sd.Mask = 0xf003f

	queryConfig    sd.Mask = 0x0001
	queryStatus    sd.Mask = 0x0004
	enumDependents sd.Mask = 0x0008
	startService   sd.Mask = 0x0010
	stopService    sd.Mask = 0x0020
	pauseService   sd.Mask = 0x0040
	interrogate    sd.Mask = 0x0080
	userControl    sd.Mask = 0x0100
	serviceAll     sd.Mask = 0xf01ff

	managerRead = sd.ReadControl | managerConnect | managerEnumerate | managerQueryLock
	serviceRead = sd.ReadControl | queryConfig | queryStatus | enumDependents | interrogate
)

// mapping returns the mapping of generic rights for a service or the manager ([MS-SCMR] 3.1.4).
func mapping(service bool) sd.Mapping {
	if service {
		return sd.Mapping{
			Read: serviceRead, Write: sd.ReadControl | 0x0002,
			Execute: sd.ReadControl | startService | stopService | pauseService | userControl, All: serviceAll,
		}
	}
	return sd.Mapping{
		Read: sd.ReadControl | managerEnumerate | managerQueryLock, Write: sd.ReadControl | 0x0022,
		Execute: sd.ReadControl | managerConnect | 0x0008, All: managerAll,
	}
}

// rights returns the rights that LevelRead and LevelAll have on a service or the manager.
func rights(service bool) (read, all sd.Mask) {
	if service {
		return serviceRead, serviceAll
	}
	return managerRead, managerAll
}

// grant returns the desired rights on a service or the manager, if the caller's current level
// includes them.
func (c *call) grant(service bool, desired sd.Mask) (sd.Mask, error) {
	id := c.rpc.Identity
	token, err := sd.NewToken(id.SID, id.Groups...)
	if err != nil {
		return 0, fmt.Errorf("caller %s: %w", id.User, err)
	}
	allowed, all := rights(service)
	switch admin.LevelOf(c.ClusterSecurity(c.rpc.Context()), token) {
	case admin.LevelNone:
		return 0, errAccessDenied
	case admin.LevelRead, admin.LevelBackup:
	case admin.LevelAll:
		allowed = all
	}
	d := &sd.Descriptor{DACL: &sd.ACL{ACEs: []sd.ACE{{Type: sd.Allow, Mask: allowed, SID: token.User}}}}
	return sd.AccessCheck(d, token, desired, mapping(service))
}

// demand checks that a handle was opened with the needed rights, and that the caller still has them.
func (c *call) demand(h *handle, need sd.Mask) error {
	if h.granted&need != need {
		return errAccessDenied
	}
	_, err := c.grant(h.service, need)
	return err
}

// descriptor returns the cluster's security descriptor, translated to service or manager rights. It
// is only shown to clients.
func (s *Service) descriptor(ctx context.Context, service bool) *sd.Descriptor {
	return translate(s.ClusterSecurity(ctx), service)
}

// ClusterSecurity returns the cluster's security descriptor, which the caller must not change. While
// the node is stopped, it returns the last one that the node has seen.
func (s *Service) ClusterSecurity(ctx context.Context) *sd.Descriptor {
	s.mu.RLock()
	db := s.db
	s.mu.RUnlock()
	if db != nil {
		soon, end := context.WithTimeout(ctx, time.Second)
		defer end()
		_ = db.Current(soon) // if the node is not serving, use the local replica as it is
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.clusterSecurity()
}

// RememberSecurity reads the descriptor that applies if the database stops by itself, as after an
// eviction.
func (s *Service) RememberSecurity() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = s.clusterSecurity()
}

// clusterSecurity returns the cluster's descriptor from the local replica, because clients call
// before the node serves the cluster. While the node is stopped, it returns the last descriptor
// seen. The caller holds mu.
func (s *Service) clusterSecurity() *sd.Descriptor {
	if s.db == nil {
		return s.last
	}
	var raw []byte
	err := s.db.Local(func(tx *registry.Tx) (err error) {
		raw, err = schema.ClusterSecurity(tx)
		return err
	})
	if errors.Is(err, registry.ErrNotFound) {
		return sd.DefaultCluster()
	}
	if errors.Is(err, clusdb.ErrClosed) {
		return s.last
	}
	var d *sd.Descriptor
	if err == nil {
		d, err = sd.Parse(raw)
	}
	if err != nil { // a corrupt descriptor must not lock out the Administrators
		s.Logger.Error().Err(err).Msg("the cluster's security descriptor cannot be read: only Administrators have access")
		return sd.DefaultCluster()
	}
	return d
}

// translate converts the cluster rights in d to the equivalent service or manager rights.
func translate(d *sd.Descriptor, service bool) *sd.Descriptor {
	read, all := rights(service)
	r := *d
	if d.DACL == nil {
		return &r
	}
	r.DACL = &sd.ACL{Revision: d.DACL.Revision}
	for _, a := range d.DACL.ACEs {
		if a.Type != sd.Allow && a.Type != sd.Deny {
			continue // other entry types use rights that services lack, or need conditions
		}
		var m sd.Mask
		if a.Mask&(sd.ClusterRead|sd.GenericRead) != 0 {
			m |= read
		}
		if a.Mask&sd.ClusterChange != 0 {
			m |= all &^ read
		}
		if a.Mask&(sd.GenericWrite|sd.GenericExecute|sd.GenericAll) != 0 {
			m |= all
		}
		a.Mask = m
		r.DACL.ACEs = append(r.DACL.ACEs, a)
	}
	return &r
}
