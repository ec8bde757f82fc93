package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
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
		question := strings.ReplaceAll(promotionRisk(have, i)+" Promote "+i.Node, "%", "%%") + " in clone %q?"
		if err = f.begin(cmd, question, have.Name); err != nil {
			return err
		}
		if err = a.changeClone(cmd, change, f.dry); err != nil || !f.wait {
			return err
		}
		return a.awaitClone(cmd.Context(), have.Name, f.limit, promotedOn(i.Node))
	}
	return cmd
}

// promotionRisk says what the promotion of an instance by hand may lose.
func promotionRisk(c *clones.Clone, i *clones.Instance) string {
	var doubts []string
	switch {
	case i.Behind && c.LastPrimary != "":
		doubts = append(doubts, fmt.Sprintf("%s is not known to have the data of the last primary, %s.", i.Node, c.LastPrimary))
	case i.Behind:
		doubts = append(doubts, i.Node+" is not known to have the data of the last primary.")
	}
	if i.Score == nil || *i.Score < 0 {
		doubts = append(doubts, "The agent does not consider "+i.Node+" fit to be the primary.")
	}
	return strings.Join(append(doubts, "Every write that "+i.Node+" lacks is lost, even if it was acknowledged."), " ")
}

// promotedOn is the goal of a promotion by hand.
func promotedOn(node string) cloneGoal {
	return func(c *clones.Clone) (health.Progress, error) {
		if slices.Contains(c.Promoted, node) {
			return health.Progress{Goal: health.GoalSettled, State: c.State}, nil
		}
		return health.Progress{State: clones.Failed, Busy: c.State == clones.Pending},
			exit.Errorf(exit.Failure, "%s was not promoted: see clusctl history%s", node, cloneTrouble(c))
	}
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
