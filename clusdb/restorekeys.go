package clusdb

import (
	"bytes"
	"errors"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// A restore keeps the newest keys that db.key has, also if the archive is from before a rotation.

// settleKeys compares the key that has authenticated an archive with the current one.
func (r *ClusterRestore) settleKeys(m *archive.Manifest) error {
	ring, err := keyring.Parse(r.key)
	if err != nil || r.o.NewIdentity {
		return err
	}
	archived := findKey(ring, m.KeyFingerprint)
	if ring.Index(archived) > ring.Index(ring.Current()) { // another node had switched to it already
		ring = ring.Use(archived)
	}
	r.key, r.OldKey = ring, !bytes.Equal(archived, ring.Current())
	return nil
}

// currentAuthority returns the CA that belongs to the current key. Only the cluster's first CA is not
// derived from a key.
func (r *ClusterRestore) currentAuthority(tx *registry.Tx) (*peer.Authority, error) {
	archived, err := r.archivedAuthority(tx)
	if err != nil || r.key.Index(r.key.Current()) == 0 {
		return archived, err
	}
	return peer.DeriveAuthority(archived.Certificate(), r.key.Current())
}

// resumeRotation makes the restored cluster repeat the rotation to its newest key, if the archive or
// this node has not seen that finish.
func (r *ClusterRestore) resumeRotation(tx *registry.Tx, authority *peer.Authority) error {
	record, err := readRotation(tx)
	if err != nil || r.o.NewIdentity {
		return err
	}
	// During a rotation, other nodes may have certificates of either CA.
	if local, loadErr := loadCredentials(r.dir); loadErr == nil && local.Cluster == r.id.Cluster && len(local.Roots) > 1 {
		if r.cred, err = r.cred.Trust(local.Roots...); err != nil {
			return err
		}
	}
	keys := r.key.Keys()
	newest := keys[len(keys)-1]
	switch {
	case len(keys) == 1:
		return nil
	case !bytes.Equal(newest, r.key.Current()):
		record.Step = stepDistribute
	case r.OldKey || record.Step != stepNone || len(r.cred.Roots) > 1:
		record.Step = stepSwitch
	default:
		return nil
	}
	record.Fingerprint, record.Obstacle = archive.Fingerprint(newest), ""
	text, err := authority.PEM()
	return errors.Join(err, record.write(tx),
		tx.SetHidden(registry.HiddenAuthority, r.cipher.Seal(nil, nil, text, []byte(registry.HiddenAuthority))))
}
