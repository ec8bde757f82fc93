package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/witness"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const modeWithWitness = "majority of nodes and witness"

// votes is the result of the quorum command.
type votes struct {
	Mode    string             `json:"mode"`
	Witness string             `json:"witness,omitempty"`
	Store   *quorumsetup.State `json:"store,omitempty"`   // of a witness on storage
	Machine *quorumsetup.State `json:"machine,omitempty"` // of a witness machine
	Nodes   []vote             `json:"nodes"`
}

type vote struct {
	Node     string `json:"node"`
	State    string `json:"state"`
	Assigned string `json:"assigned"` // NodeWeight
	Current  string `json:"current"`  // DynamicWeight
	Survives string `json:"survives"` // whether the cluster keeps quorum without it; "-" if it is down
}

func (a *app) quorumCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "quorum",
		Short: "Show or change votes and the witness, and show which nodes may fail next",
		Args:  noArgs,
	}
	a.shows(cmd, func(c *client.Client, _ []string) (view, error) { return readVotes(c) })
	cmd.AddCommand(a.voteCommand(), a.witnessCommand())
	return cmd
}

func readVotes(c *client.Client) (*votes, error) {
	v := &votes{Mode: "majority of nodes"}
	q, err := c.QuorumResource()
	if err != nil {
		return nil, fmt.Errorf("quorum resource: %w", err)
	}
	list, err := c.Cluster().Properties()
	if err != nil {
		return nil, err
	}
	if v.Witness = q.Resource; v.Witness != "" || ops.ValueOf(list, "WitnessDynamicWeight") == "1" { // or a witness machine, see clusd witness
		v.Mode = modeWithWitness
	}
	switch state, err := witness.State(c); {
	case err != nil:
		return nil, err
	case state != nil && state.Host != "":
		v.Machine, v.Mode = state, modeWithWitness
	case v.Witness != "":
		v.Store = state
	}
	return v, c.Each(client.Nodes, func(o *client.Object) error {
		n := vote{Node: o.Name, Survives: "-"}
		list, err := o.Properties()
		if err != nil {
			return err
		}
		n.Assigned, n.Current = yesNo(ops.ValueOf(list, "NodeWeight")), yesNo(ops.ValueOf(list, "DynamicWeight"))
		if n.State, _, err = o.State(); err != nil {
			return err
		}
		if n.State != "Down" {
			id, err := o.ID()
			if err != nil {
				return err
			}
			ok, err := c.Survives(client.CheckVoterDown, id)
			if err != nil {
				return err
			}
			n.Survives = map[bool]string{true: "yes", false: "no"}[ok]
		}
		v.Nodes = append(v.Nodes, n)
		return nil
	})
}

func yesNo(number string) string {
	if number == "0" {
		return "no"
	}
	return "yes"
}

func (v *votes) print(s *screen, format string) error {
	switch format {
	case "json", "yaml":
		return encode(s, format, v)
	case "table", "wide":
		fmt.Fprintf(s, "Quorum: %s", v.Mode)
		if v.Witness != "" {
			fmt.Fprintf(s, ", witness %q", printable.String(v.Witness))
		}
		if state := cmp.Or(v.Store, v.Machine); state != nil {
			fmt.Fprint(s, "\n", printable.String(witness.Describe(state)))
			for _, line := range witness.Remarks(state) {
				fmt.Fprint(s, "\n", printable.String(line))
			}
		}
		fmt.Fprint(s, "\n\n")
	}
	t := &table{columns: []column{
		{"NODE", "node", false},
		{"STATE", "state", false},
		{"ASSIGNED VOTE", "assigned", false},
		{"CURRENT VOTE", "current", false},
		{"MAY BE LOST NEXT", "state", false},
	}}
	for _, n := range v.Nodes {
		t.add(n.Node, n.State, n.Assigned, n.Current, n.Survives)
	}
	return t.print(s, format)
}

func (a *app) voteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vote NODE on|off", Short: "Give a node a vote, or take it away", Args: takes("NODE", "on|off"), ValidArgsFunction: a.complete(client.Nodes),
	}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[1] != "on" && args[1] != "off" {
			return exit.Usagef("a vote is on or off, not %q", args[1])
		}
		return a.changeVotes(cmd, func(c *client.Client, out io.Writer, dry bool) error {
			return c.With(client.Nodes, args[0], func(o *client.Object) error {
				return changeProperties(out, o, []string{"NodeWeight=" + args[1]}, dry)
			})
		})
	}
	return cmd
}

// changeVotes is change for a command that moves votes. The server waits for those, but ClusAPI has
// no way to say that the wait has timed out.
func (a *app) changeVotes(cmd *cobra.Command, do changer) error {
	if proceed, err := a.preview(cmd, "", do, nil); !proceed {
		return err
	}
	return a.run(cmd.Context(), func(c *client.Client) error {
		err := do(c, cmd.OutOrStdout(), false)
		if err == nil {
			warnOfVotes(cmd, ops.PendingVotes(c))
		}
		return err
	})
}

// warnOfVotes prints a warning unless pending, the result of ops.PendingVotes, is empty.
func warnOfVotes(cmd *cobra.Command, pending string) {
	if pending != "" {
		printWarnings(cmd, []string{quorumsetup.PendingWarning(pending)})
	}
}
