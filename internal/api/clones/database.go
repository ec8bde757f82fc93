package clones

import (
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/api/reason"
	"clusd/internal/api/restypes"
	"clusd/opnums/win32"
)

// This file judges the progress of a clone, for the clients that wait for it.

// InService reports whether a PostgreSQL instance is the primary, or a standby that can take over.
func (i *Instance) InService() bool {
	r := i.Database
	if r != nil && i.SettingsPending && r.Settings == "" { // the application's database may be missing
		return false
	}
	return r != nil && (i.Promoted && r.State == postgres.Primary || r.State == postgres.Streaming && r.Synchronous)
}

// Replicated reports whether a database has a primary, and all its available instances are in
// service.
func (c *Clone) Replicated() bool {
	return len(c.Promoted) > 0 && !slices.ContainsFunc(c.Instances, func(i Instance) bool { return i.Available && !i.InService() })
}

// Preparing reports whether an instance is creating, copying or recovering its database, or the
// copies of a disk are being compared. The primary role may fail meanwhile, and starts afterwards.
func (c *Clone) Preparing() bool {
	if restypes.Find(c.Type).ReplicatesDisk {
		return c.comparesCopies()
	}
	busy := []postgres.State{postgres.Empty, postgres.Starting, postgres.Copying, postgres.Rewinding}
	return postgres.IsType(c.Type) && slices.ContainsFunc(c.Instances, func(i Instance) bool {
		return i.State == Online && (i.Database == nil || slices.Contains(busy, i.Database.State))
	})
}

// GivenUp reports whether a member has failed, and the cluster will not start it again soon.
func (c *Clone) GivenUp() bool {
	failed := func(m Member) bool { return m.State == Failed && !m.Retries }
	return slices.ContainsFunc(c.Instances, func(i Instance) bool { return failed(i.Member) }) ||
		!c.Preparing() && slices.ContainsFunc(c.Roles, failed)
}

// RequireDatabase refuses a clone of another type than PostgreSQL.
func RequireDatabase(name, kind string) error {
	if !postgres.IsType(kind) {
		return reason.Errorf(win32.ErrInvalidParameter, "clone %q has the type %s, not PostgreSQL", name, kind)
	}
	return nil
}

// RefusedSetting says which of the present settings a server has refused, or returns "".
func (c *Clone) RefusedSetting() string {
	var list []postgres.SharedFinding
	for _, i := range c.Instances {
		if !i.SettingsPending {
			list = postgres.MergeFindings(list, i.Node, i.Database)
		}
	}
	for _, f := range list {
		if f.Kind == postgres.SettingRefused {
			return f.String()
		}
	}
	return ""
}

// Authority returns the certificate in PEM with which clients verify the servers of a database.
func (c *Clone) Authority() (pem string, err error) {
	for _, i := range c.Instances {
		if r := i.Database; r != nil && r.Authority != "" && (pem == "" || i.Promoted) {
			pem = r.Authority
		}
	}
	if err = RequireDatabase(c.Name, c.Type); err == nil && pem == "" {
		err = reason.Errorf(win32.ErrInvalidState, "no running server of database %q has a certificate from clusd: "+
			"it must be online, have TLS=%s or %s, and have no certificate of its own", c.Name, postgres.TLSOffered, postgres.TLSRequired)
	}
	return pem, err
}
