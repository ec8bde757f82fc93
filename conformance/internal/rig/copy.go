package rig

import (
	"errors"
	"os"

	"clusd/conformance/nodes"
)

// startCopy starts a copy of a node on the spare host, in place of an earlier copy.
func (c *Rig) startCopy(m *Member, sameMachineID bool) error {
	if c.Spare == nil {
		return errors.New("this suite cannot copy a node")
	}
	if err := c.removeCopy(); err != nil || !m.hasDatabase() {
		return err
	}
	n, err := c.Cluster.Copy(m.Node, c.Spare, nodes.CopyOptions{SameMachineID: sameMachineID})
	if err != nil {
		return err
	}
	c.copied = &Member{Node: n}
	return n.Restart()
}

// removeCopy switches the copy off. It may have exited, but must not have panicked.
func (c *Rig) removeCopy() error {
	m := c.copied
	if m == nil {
		return nil
	}
	c.copied = nil
	return errors.Join(m.Crash(), m.checkLogs(), os.RemoveAll(m.databaseDir()))
}
