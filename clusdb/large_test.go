package clusdb

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/pb"
)

// large changes more than one Badger transaction takes: as a blind change, and as one that reads what it has written.
func large(reads bool) func(tx *Tx) error {
	return func(tx *Tx) error {
		for i := range 3 {
			if err := tx.SetValue(Root, fmt.Sprint("large", i), TypeBinary, bytes.Repeat([]byte{byte(i)}, MaxValueSize)); err != nil {
				return err
			}
		}
		if !reads {
			return nil
		}
		if _, err := tx.Value(Root, "large2"); err != nil {
			return errors.New("this is what the caller makes of it")
		}
		return tx.SetDWord(Root, "read", 1)
	}
}

// TestLongHistory: what commands leave in the history counts too, for how many of them share a transaction.
func TestLongHistory(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	key := uint64(Root)
	for id := uint64(2); id < 20; id++ {
		name := []byte(fmt.Sprintf("%0*d", MaxKeyName, id))
		if _, _, err := b.apply(encoded(t, &pb.Command{Ops: []*pb.Op{{Kind: pb.OpKind_OP_CREATE_KEY, Key: key, Id: id, Name: name}}})); err != nil {
			t.Fatal(err)
		}
		key = id
	}
	asked := encoded(t, &pb.Command{Ops: slices.Repeat([]*pb.Op{{Kind: pb.OpKind_OP_ASKED, Key: key}}, historyOps)}) // writes nothing else
	all := slices.Repeat([][]byte{asked}, 3000)
	outs, changes, err := b.apply(all...)
	if err != nil || len(outs) != len(all) || len(changes) != len(all) {
		t.Errorf("%d outcomes, %d changes: %v", len(outs), len(changes), err)
	}
}

// TestOpenWhileStarting: a process that is just being started, and has all files of this one for a moment, keeps no database from opening.
func TestOpenWhileStarting(t *testing.T) {
	long(t)
	t.Parallel()
	dir := formed(t)
	stop := make(chan struct{})
	var starting sync.WaitGroup
	defer starting.Wait()
	defer close(stop)
	for range 2 {
		starting.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 30 {
		db, err := Open(Options{Dir: dir, Logger: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
