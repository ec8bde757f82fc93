package nodes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// ChangeHardware makes a stopped node look as if its disk had been moved to another machine: it gets
// another machine ID, and its database new files. It needs FaultOptions.Services.
func (n *Node) ChangeHardware() error {
	if n.machineID == "" {
		return errors.New("the node has no machine ID of its own")
	}
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	db := filepath.Join(n.StateDir(), "db")
	if err := Command("", "cp", "-a", "--sparse=always", db, db+".moved"); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(db), os.Rename(db+".moved", db), os.WriteFile(n.machineID, fmt.Appendf(nil, "%x\n", id), 0o600))
}
