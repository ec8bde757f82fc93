package clusdb

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"clusd/clusdb/peer"
	"clusd/internal/host/machine"
)

// machineFile names the machine that a replica belongs to. See DESIGN.md, "Copies of a machine".
const machineFile = "machine.json"

// machineRecord is the content of machineFile.
type machineRecord struct {
	machine.Traits
	// Evidence is set once the network has shown that the replica is a copy or outdated. It is
	// stored because the machine that has shown it may be off at the next start.
	Evidence string `json:",omitempty"`
}

// readMachineRecord returns the zero record for a replica of an earlier release.
func readMachineRecord(dir string) (machineRecord, error) {
	data, err := os.ReadFile(filepath.Join(dir, machineFile))
	if errors.Is(err, fs.ErrNotExist) {
		return machineRecord{}, nil
	}
	return parseMachineRecord(data), err
}

func parseMachineRecord(data []byte) (r machineRecord) {
	if json.Unmarshal(data, &r) != nil || r.Address == "" {
		return machineRecord{Evidence: machineFile + " is damaged"}
	}
	return r
}

// write stores the record durably, unless the file has this content.
func (r machineRecord) write(dir string) error {
	path := filepath.Join(dir, machineFile)
	data, err := json.Marshal(r)
	if old, _ := os.ReadFile(path); err == nil && !bytes.Equal(old, data) {
		err = peer.WriteSecret(path, data)
	}
	if err != nil {
		return fmt.Errorf("record the machine of the database: %w", err)
	}
	return nil
}

// BindMachine assigns the replica in dir to this machine, without any check. Call it when the
// replica is created, so that even a copy from before its first Open is recognized.
func BindMachine(dir string, here machine.Traits) (err error) {
	if here.Files, err = machine.FileID(dir); err != nil {
		return err
	}
	return machineRecord{Traits: here}.write(dir)
}
