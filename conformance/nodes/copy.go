package nodes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"clusd/internal/testkit/sigstop"
)

// CopyOptions say what a copied node has in common with its original, besides the files.
type CopyOptions struct {
	SameAddress   bool // otherwise node.address is the address of the copy's host
	SameMachineID bool // /etc/machine-id
}

// Copy copies the configuration and the state of a running or stopped node to a spare host (see
// FaultOptions.Servers), as a clone of its disk would. The copy has its own boot ID and /run, and is
// not in Nodes. Node.Restart connects its host and starts it.
func (c *Cluster) Copy(original *Node, to *Host, o CopyOptions) (*Node, error) {
	name := fmt.Sprintf("%s-copy%d", original.Name, len(c.copies)+1)
	n := &Node{
		Name: original.Name, Index: original.Index, Host: to, Dir: filepath.Join(filepath.Dir(original.Dir), name),
		Program: original.Program, witness: original.witness,
	}
	to.number = to.index + 1
	if o.SameAddress {
		to.number = original.Host.number
	}
	if err := errors.Join(to.unplug(), os.Mkdir(n.Dir, 0o700), n.prepareService("")); err != nil {
		return nil, err
	}
	c.copies = append(c.copies, n)
	config, err := os.ReadFile(original.Config())
	if err != nil {
		return nil, err
	}
	moved := strings.NewReplacer(original.StateDir(), n.StateDir(), "address: "+original.Address()+"\n", "address: "+n.Address()+"\n")
	err = errors.Join(os.WriteFile(n.Config(), []byte(moved.Replace(string(config))), 0o600), original.snapshot(n.StateDir()))
	if o.SameMachineID {
		err = errors.Join(err, Command("", "cp", original.MachineIDFile(), n.MachineIDFile()))
	}
	return n, err
}

// snapshot copies StateDir while clusd cannot write to it.
func (n *Node) snapshot(to string) error {
	files := func() error { return Command("", "cp", "-a", "--sparse=always", n.StateDir(), to) }
	switch {
	case n.Disk != nil && !n.Disk.Frozen():
		return errors.Join(n.Disk.Freeze(), files(), n.Disk.Thaw())
	case n.Disk == nil && n.Running():
		return errors.Join(sigstop.Send(n.Process()), files(), n.Resume())
	}
	return files()
}
