package clusdb

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// rotationOrder tells a member to carry out a step. It never enters the log, so the old key and a
// later copy of the database do not reveal the new key.
type rotationOrder struct {
	Index       uint64       `json:"index"` // at which the leader has read the step
	Step        rotationStep `json:"step"`
	Fingerprint string       `json:"fingerprint"`
	Key         []byte       `json:"key,omitempty"` // only with stepDistribute
}

func parseRotationOrder(data []byte) (o rotationOrder, err error) {
	if json.Unmarshal(data, &o) != nil || o.Step == stepNone || o.Step > stepWitness ||
		o.Key != nil && (len(o.Key) != keyring.KeySize || archive.Fingerprint(o.Key) != o.Fingerprint) {
		return rotationOrder{}, errors.New("invalid step of a key rotation")
	}
	return o, nil
}

// keyFiles orders the changes of db.key and of the node's credentials.
type keyFiles struct {
	mu    sync.Mutex
	index uint64 // of the newest order

	// candidate is a new key that this node has failed to store. The rotation loop owns it, and tries
	// it again, so that retries do not make db.key grow.
	candidate []byte
}

// followRotation carries out an order of the leader. It returns nil once the result is durable. An
// order may be repeated, and none undoes a later step.
func (db *DB) followRotation(ctx context.Context, question []byte) error {
	o, err := parseRotationOrder(question)
	if err != nil {
		return err
	}
	// If quorum is forced on this replica, it must know of the rotation.
	if db.appliedHere.wait(ctx, db.done, o.Index) != nil {
		return errors.New("its database has not caught up")
	}
	if err = db.updateKeyFiles(o); err != nil {
		return err
	}
	l, linked := db.o.Wire.(*link)
	switch {
	case linked && o.Step == stepReconnect:
		return l.t.Reconnect(ctx)
	case linked && o.Step >= stepRetire:
		l.t.DropUntrusted()
	}
	return nil
}

// updateKeyFiles writes db.key before the credentials, which it encrypts.
func (db *DB) updateKeyFiles(o rotationOrder) error {
	if !db.keyFiles.mu.TryLock() { // orders must not pile up behind a stalled disk
		return errors.New("it is still writing its keys")
	}
	defer db.keyFiles.mu.Unlock()
	if o.Index < db.keyFiles.index {
		return errors.New("it has received a later step")
	}
	db.keyFiles.index = o.Index
	old, err := readKeyRing(db.o.Dir)
	if err != nil {
		return err
	}
	ring := old
	if o.Key != nil {
		ring = ring.Add(o.Key)
	}
	key := findKey(ring, o.Fingerprint)
	if key == nil {
		return errKeyMissing
	}
	if o.Step >= stepSwitch {
		ring = ring.Use(key)
	}
	if !bytes.Equal(ring, old) {
		if err = writeKeyRing(db.o.Dir, ring); err != nil {
			return err
		}
		db.hook("after key ring written")
	}
	if l, linked := db.o.Wire.(*link); linked {
		return db.rotateCredentials(l, o.Step, key)
	}
	return nil
}

var errKeyMissing = errors.New("db.key lacks the new key: copy the file from another node")

func (db *DB) rotateCredentials(l *link, step rotationStep, key []byte) error {
	old := l.t.Credentials()
	authority, err := peer.DeriveAuthority(old.Roots[0], key)
	if err != nil {
		return err
	}
	cred, err := old.Trust(authority.Certificate())
	if err == nil && step >= stepSwitch {
		cred, err = cred.Reissue(authority)
	}
	if err == nil && step >= stepRetire {
		cred, err = cred.TrustOnly(authority)
	}
	if err != nil || cred == old {
		return err
	}
	return db.installCredentials(l, cred)
}

// installCredentials stores the node's credentials, and passes them to the transport and the
// guardian. The caller holds keyFiles.mu.
func (db *DB) installCredentials(l *link, cred *peer.Credentials) error {
	if err := saveCredentials(db.o.Dir, cred); err != nil {
		return err
	}
	db.hook("after credentials written")
	if err := l.t.SetCredentials(cred); err != nil {
		return err
	}
	l.until.Store(cred.NotAfter.Unix())
	l.revision.Add(1)
	db.membership.notifyMembers()
	return nil
}

func readKeyRing(dir string) (keyring.Ring, error) {
	data, err := readSecretsKey(dir)
	if err != nil {
		return nil, err
	}
	return keyring.Parse(data)
}

// writeKeyRing replaces db.key. It refuses a symbolic link, whose target may be protected by a TPM.
func writeKeyRing(dir string, ring keyring.Ring) error {
	path := registry.SecretsFile(dir)
	if _, err := os.Readlink(path); err == nil {
		return fmt.Errorf("%s is a symbolic link: replace it with the file until the rotation has finished", path)
	}
	return peer.WriteSecret(path, ring)
}

// findKey returns the key that has a fingerprint, or nil.
func findKey(ring keyring.Ring, fingerprint string) []byte {
	for _, key := range ring.Keys() {
		if archive.Fingerprint(key) == fingerprint {
			return key
		}
	}
	return nil
}
