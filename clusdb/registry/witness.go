package registry

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// hiddenWitness is the hidden record that names the store which the cluster is to use as its
// witness: a pb.WitnessStore.
const hiddenWitness = "witness"

func decodeWitness(b []byte) (*pb.WitnessStore, error) {
	if len(b) == 0 {
		return nil, nil
	}
	s := &pb.WitnessStore{}
	if err := proto.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("%w: witness: %w", dberr.ErrDamaged, err)
	}
	return s, nil
}

// WitnessSetting returns the store that the cluster is to use as its witness, or nil. An update
// conflicts if it changes.
func (tx *Tx) WitnessSetting() (*pb.WitnessStore, error) {
	b, err := tx.Hidden(hiddenWitness)
	if err != nil {
		return nil, err
	}
	return decodeWitness(b)
}

// SetWitnessSetting writes the setting, or deletes it if s is nil.
func (tx *Tx) SetWitnessSetting(s *pb.WitnessStore) error {
	b, err := proto.Marshal(s)
	if err != nil {
		return err
	}
	return tx.SetHidden(hiddenWitness, b)
}

// SealWitnessLocation encrypts the location of a store with the key of the database in dir.
func SealWitnessLocation(dir string, location []byte) ([]byte, error) {
	c, err := SecretsCipher(dir)
	if err != nil {
		return nil, err
	}
	return c.Seal(nil, nil, location, []byte(hiddenWitness)), nil
}

// WitnessLocation decrypts the location of a store.
func WitnessLocation(dir string, s *pb.WitnessStore) ([]byte, error) {
	location, _, err := OpenWitnessLocation(dir, s)
	return location, err
}

// OpenWitnessLocation decrypts the location of a store, and also returns the key that has encrypted
// it. The store is formatted with that key.
func OpenWitnessLocation(dir string, s *pb.WitnessStore) (location, key []byte, err error) {
	ring, err := readRing(dir)
	if err != nil {
		return nil, nil, err
	}
	if location, key, err = ring.Open(s.GetLocation(), []byte(hiddenWitness)); err != nil {
		return nil, nil, fmt.Errorf("%w: %s does not decrypt the location of the witness", ErrNoKey, SecretsFile(dir))
	}
	return location, key, nil
}

// IsStore reports whether a raft ID belongs to a witness on storage.
func (m *Members) IsStore(id uint64) bool {
	return slices.ContainsFunc(m.Stores, func(p *pb.Member) bool { return p.Copy == id })
}

// Store returns the newest witness that was formatted for the present setting and is not leaving,
// or nil.
func (m *Members) Store() *pb.Member {
	for _, p := range slices.Backward(m.Stores) {
		if !p.Leaving && m.Witness != nil && bytes.Equal(p.Store.Location, m.Witness.Location) {
			return p
		}
	}
	return nil
}

// WithStores returns the replicas, followed by the witnesses on storage.
func (m *Members) WithStores() []*pb.Member { return append(slices.Clip(m.List), m.Stores...) }
