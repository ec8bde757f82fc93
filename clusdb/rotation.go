package clusdb

import (
	"encoding/json"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
)

// A key rotation replaces db.key, the CA, the nodes' certificates and the keys that depend on them.
// Its state is one hidden record. The leader has every member carry out a step, and then commits
// the next one. ROTATION.md has the design.

// rotationStep is a step of a key rotation. Its values are stored.
type rotationStep uint8

const (
	stepNone       rotationStep = iota
	stepDistribute              // members store the new key and trust its CA
	stepSwitch                  // they encrypt with the new key, and present a certificate of its CA
	stepReconnect               // they replace the connections that began with an old certificate
	stepRetire                  // they stop trusting other CAs
	stepSecrets                 // the leader encrypts the secrets again, and waits for the ClusterKeys
	stepWitness                 // the leader formats the witness store with the new key
)

func (s rotationStep) String() string {
	return [...]string{"", "distribute", "switch", "reconnect", "retire", "secrets", "witness"}[s]
}

// rotationRecord is the content of registry.HiddenRotation. It contains no key.
type rotationRecord struct {
	Completed   uint64       `json:"completed"`
	Step        rotationStep `json:"step,omitempty"`
	Fingerprint string       `json:"fingerprint,omitempty"` // of the new key; empty until a leader has made one
	Holders     []uint64     `json:"holders,omitempty"`     // raft IDs that may have the new key
	Obstacle    string       `json:"obstacle,omitempty"`
}

func parseRotation(data []byte) (r rotationRecord, err error) {
	if data != nil && (json.Unmarshal(data, &r) != nil || r.Step > stepWitness) {
		return rotationRecord{}, fmt.Errorf("%w: invalid record of the key rotation", ErrDamaged)
	}
	return r, nil
}

func readRotation(tx *registry.Tx) (rotationRecord, error) {
	data, err := tx.Hidden(registry.HiddenRotation)
	if err != nil {
		return rotationRecord{}, err
	}
	return parseRotation(data)
}

func (r rotationRecord) write(tx *registry.Tx) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	tx.Requires(registry.MachineVersion)
	return tx.SetHidden(registry.HiddenRotation, data)
}

// addKeyHolder records that a joining replica receives the key of a running rotation. The write also
// keeps the leader from ending a step that this replica has not carried out.
func addKeyHolder(tx *registry.Tx, replica uint64) error {
	r, err := readRotation(tx)
	if err != nil || r.Step == stepNone {
		return err
	}
	r.Holders = append(r.Holders, replica)
	return r.write(tx)
}

// lostHolder reports whether a machine that may have the new key has left the cluster.
func (r rotationRecord) lostHolder(m *registry.Members) bool {
	return slices.ContainsFunc(r.Holders, func(id uint64) bool { return m.Find(id) == nil || m.Find(id).Leaving })
}

// ClusterKey is a key that another package keeps in a secret, and that a rotation must replace.
type ClusterKey struct {
	// Replace replaces the key, or begins to. It runs once the old CA is refused.
	Replace func(tx *registry.Tx) error
	// Check returns an error while the old key is still in use. It may be nil.
	Check func(tx *registry.Tx) error
}

// KeyRotation is the state of the rotation of the cluster's keys.
type KeyRotation struct {
	Completed uint64 // rotations that have finished
	Step      string // of the running rotation; empty if there is none
	Obstacle  string // why the leader's last attempt did not finish the step
}

// ReadKeyRotation returns the state of the key rotation.
func ReadKeyRotation(tx *registry.Tx) (KeyRotation, error) {
	r, err := readRotation(tx)
	return KeyRotation{r.Completed, r.Step.String(), r.Obstacle}, err
}

// RotateKeys begins a key rotation as part of an update, unless one is running. The cluster finishes
// it by itself. Error: ErrOldNodes from the update.
func RotateKeys(tx *registry.Tx) error {
	r, err := readRotation(tx)
	if err != nil || r.Step != stepNone {
		return err
	}
	return rotationRecord{Completed: r.Completed, Step: stepDistribute}.write(tx)
}
