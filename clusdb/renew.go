package clusdb

import (
	"time"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// A node renews its certificate renewBefore its expiry, and checks every renewEvery. The interval
// is short for machines whose clock is corrected after the start: until they renew, other nodes
// refuse them.
const (
	renewBefore = peer.NodeLife / 3
	renewEvery  = time.Minute
)

// renewCertificates is the goroutine that renews this node's certificate. Every node has the CA key
// and renews its own.
func (db *DB) renewCertificates() error {
	runEvery(renewEvery, db.done, func() {
		err := db.renewCertificate()
		db.Conditions().Report(renewalTask, err)
		if err != nil {
			db.log.Error().Err(err).Msg("failed to renew this node's certificate")
		}
	})
	return nil
}

// runEvery calls do now and then once per period, until done is closed.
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
	db.keyFiles.mu.Lock()
	defer db.keyFiles.mu.Unlock()
	old, err := loadCredentials(db.o.Dir)
	if err != nil || db.Now().Before(old.NotAfter.Add(-renewBefore)) {
		return err
	}
	var ca []byte
	if err = db.Local(func(tx *registry.Tx) (err error) { ca, err = tx.Sealed(registry.HiddenAuthority); return err }); err != nil || ca == nil {
		return err // an empty replica does not have the CA yet
	}
	authority, err := peer.ParseAuthority(ca)
	if err != nil {
		return err
	}
	if !old.IssuedBy(authority) { // this replica is behind, or a key rotation has not stored its CA yet
		return nil
	}
	fresh, err := old.Renew(authority, db.Now())
	if err == nil {
		err = db.installCredentials(db.link, fresh)
	}
	if err == nil {
		db.log.Info().Time("until", fresh.NotAfter).Msg("certificate of this node renewed")
	}
	return err
}
