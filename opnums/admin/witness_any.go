package admin

import (
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/internal/api/location"
	"clusd/internal/api/quorumsetup"
)

// This file has the operations that apply both to a witness on storage and to a witness machine.

// Witness describes the witness, without its password or key. It is the zero value if there is none.
type Witness struct {
	quorumsetup.State        // of a machine, only Host, Healthy, Votes and Problem
	Machine           string // the name of a witness machine

	Kind              location.Kind // of a store
	Account, Resource string
}

// Witness returns the witness.
func (s *Session) Witness() (Witness, error) {
	if err := s.requireRead(); err != nil {
		return Witness{}, err
	}
	r, l, err := s.presentWitness()
	if err != nil {
		return Witness{}, err
	}
	if r != nil && l.Kind != "" {
		w := Witness{State: s.storeState(), Kind: l.Kind, Account: l.User, Resource: r.name}
		w.Store = l.String()
		return w, nil
	}
	machine, err := s.machineState()
	return Witness{State: machine, Machine: machine.Host}, err
}

// machineState describes the witness machine. It is the zero value if there is none.
func (s *Session) machineState() (quorumsetup.State, error) {
	status, err := s.db.Status()
	machine := status.WitnessMachine()
	if err != nil || machine == nil {
		return quorumsetup.State{}, err
	}
	problem := status.WitnessProblem()
	return quorumsetup.State{Host: machine.Name, Healthy: problem == "", Votes: machine.Voter, Problem: problem}, nil
}

// WitnessMachine returns the raft member ID of the witness machine, or 0 if there is none.
func WitnessMachine(tx *registry.Tx) (uint64, error) {
	members, err := tx.Members()
	if err != nil {
		return 0, err
	}
	for _, m := range members.List {
		if m.Witness && m.Store == nil && !m.Leaving {
			return m.Copy, nil
		}
	}
	return 0, nil
}

// RemoveWitness evicts a witness machine, or removes a witness on storage. It deletes the resource of
// the latter unless keepResource is set. Then it waits for the votes.
func (s *Session) RemoveWitness(keepResource bool) error {
	s.ask("remove the witness")
	if err := s.requireAll(); err != nil {
		return err
	}
	former, _, err := s.presentWitness()
	if err != nil {
		return err
	}
	if keepResource {
		former = nil
	}
	return s.dropWitness(former, clearAnyWitness)
}

func clearAnyWitness(tx *registry.Tx) error {
	machine, err := WitnessMachine(tx)
	if err != nil {
		return err
	}
	if machine != 0 {
		err = clusdb.EvictNode(tx, quorum.WitnessNode)
	}
	if errors.Is(err, clusdb.ErrQuorum) {
		return witnessNeeded()
	}
	if err != nil {
		return err
	}
	return clearQuorum(tx)
}
