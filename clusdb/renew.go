package clusdb

import (
	"time"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// renewBefore is how long before the end of its certificate a node gets itself a new one; it looks once in renewEvery. That is short for the machine
// whose clock is put right after the start: until then the others refuse it.
const (
	renewBefore = peer.NodeLife / 3
	renewEvery  = time.Minute
)

// renewCertificates is a goroutine that renews this node's certificate long before it ends. Each node can, for each has the authority.
func (db *DB) renewCertificates() error {
	runEvery(renewEvery, db.done, func() {
		if err := db.renewCertificate(); err != nil {
			db.log.Error().Err(err).Msg("certificate of this node not renewed")
		}
	})
	return nil
}

// runEvery does something now and each time that a period is over, until done.
func runEvery(period time.Duration, done <-chan struct{}, do func()) {
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		do()
		select {
		case <-done:
			return
		case <-tick.C:
		}
	}
}

func (db *DB) renewCertificate() error {
	old, err := loadCredentials(db.o.Dir)
	if err != nil || db.o.Now().Before(old.NotAfter.Add(-renewBefore)) {
		return err
	}
	var ca []byte
	if err = db.Local(func(tx *registry.Tx) (err error) { ca, err = tx.Sealed(registry.HiddenAuthority); return err }); err != nil || ca == nil {
		return err // an empty copy has not received it yet
	}
	authority, err := peer.ParseAuthority(ca)
	if err != nil {
		return err
	}
	fresh, err := old.Renew(authority, db.o.Now())
	if err == nil {
		err = saveCredentials(db.o.Dir, fresh)
	}
	if err == nil {
		err = db.link.t.SetCredentials(fresh)
	}
	if err == nil {
		db.link.until.Store(fresh.NotAfter.Unix())
		db.membership.notifyMembers()
		db.log.Info().Time("until", fresh.NotAfter).Msg("certificate of this node renewed")
	}
	return err
}
