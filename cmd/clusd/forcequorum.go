package main

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

const forceWarning = `Forcing quorum makes the database of %s authoritative, and makes this node the only voter.
Do this only if a majority of the nodes is permanently lost:
  - all other nodes must be OFF, or they may still run resources on the same disks and addresses;
  - changes that they made without this node are LOST. They remain on those nodes, next to their databases.
Each other node receives this node's database and rejoins automatically when it reaches this node. A node that
cannot reach it may start every resource a second time, so start each with clusd run --prevent-quorum the first time.
A share, disk or cloud witness still votes for the other nodes until this node has reached it: check clusd status.
`

// forceQuorum starts a new epoch once the operator has typed the name of the node.
func forceQuorum(cmd *cobra.Command, c *config.Config, confirm string) error {
	switch there, err := clusdb.Exists(c.DatabaseDir()); {
	case errors.Is(err, fs.ErrPermission): // do not suggest that this replica is lost too
		return exit.Errorf(exit.Access, "only root may read the database in %s: use sudo", c.DatabaseDir())
	case !there:
		return exit.Errorf(exit.Database, "no cluster database in %s", c.DatabaseDir())
	}
	fmt.Fprintf(cmd.ErrOrStderr(), forceWarning, c.NodeName)
	if err := confirmOthersOff(cmd, c, confirm, "quorum not forced"); err != nil {
		return err
	}
	f, err := node.ForceQuorum(c)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "cluster %s continues in epoch %d, from change %d; the old database is in %s\n"+
		"start each other node, and the witness, with: clusd run --prevent-quorum\n", f.Cluster, clusdb.EpochGeneration(f.Epoch), f.Applied, f.Aside)
	return nil
}

// confirmOthersOff fails unless confirm is the name of this node. If it is empty, the operator is
// asked. refusal begins the error.
func confirmOthersOff(cmd *cobra.Command, c *config.Config, confirm, refusal string) error {
	if confirm == "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "Type the name of this node if all others are off:")
		line, err := readLine(cmd.Context(), bufio.NewReader(cmd.InOrStdin()))
		if confirm = strings.TrimSpace(line); err != nil && confirm == "" {
			return exit.Errorf(exit.Usage, "%s: nothing was typed; --confirm NODE answers in a script", refusal)
		}
	}
	if !strings.EqualFold(confirm, c.NodeName) {
		return exit.Errorf(exit.Usage, "%s: %q is not the name of this node, %s", refusal, confirm, c.NodeName)
	}
	return nil
}
