package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const promoteHelp = `Promote the instance on a node, whatever its score is and even if it was away.

Use this when the clone waits for an instance that will not return. Every write that the named instance lacks is lost. ` +
	`A running primary is demoted first, but clone switchover is the safe way to replace it.`

func (a *app) promoteCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "promote NAME NODE", Short: "Name the primary by hand, which may lose data", Long: promoteHelp, Args: takes("NAME", "NODE")}
	f := cloneFlags(cmd, true)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change := clones.Change{Verb: clones.Promote, Name: args[0], Node: args[1]}
		var have *clones.Clone
		err := a.run(cmd.Context(), func(c *client.Client) (failed error) {
			if have, failed = ops.Clone(c, change.Name); failed != nil {
				return failed
			}
			return ops.CheckClone(c, change)
		})
		if err != nil {
			return err
		}
		i := have.InstanceOn(change.Node)
		if i == nil {
			return exit.Errorf(exit.NotFound, "clone %q has no instance on a node %q", have.Name, change.Node)
		}
		question := fmt.Sprintf("%s Promote %s in clone %q?", have.PromotionRisk(i), i.Node, have.Name)
		if f.dry {
			fmt.Fprintln(a.prose(cmd), printable.String(have.PromotionRisk(i)))
		}
		if err = a.changeClone(cmd, question, change); err != nil || !f.waits(cmd) {
			return err
		}
		return a.awaitClone(cmd.Context(), have.Name, f.limit, clones.PromotedOn(i.Node))
	}
	return cmd
}

// lineageNote says which replicas of a clone could not follow its primary, or returns "".
func lineageNote(c *clones.Clone) string {
	var behind []string
	for i := range c.Instances {
		if instance := &c.Instances[i]; instance.Behind && instance.State == clones.Online {
			behind = append(behind, instance.Node)
		}
	}
	if behind == nil || len(c.Promoted) == 0 { // without a primary, the role says for whom it waits
		return ""
	}
	return "Too recently started to take over from a lost primary: " + strings.Join(behind, ", ")
}
