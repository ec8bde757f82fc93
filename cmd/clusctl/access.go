package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb/sd"
	"clusd/cmd/clusctl/internal/exit"
	"clusd/opnums/client"
)

// accounts gives the names of well-known SIDs.
var accounts = map[string]string{
	"S-1-5-32-544": `BUILTIN\Administrators`, "S-1-5-32-545": `BUILTIN\Users`, "S-1-5-18": `NT AUTHORITY\SYSTEM`,
	"S-1-5-11": `NT AUTHORITY\Authenticated Users`, "S-1-1-0": "Everyone",
}

func (a *app) accessCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "access",
		Short: "Show and change which accounts may read or change the cluster",
		Long: `Show and change which accounts may read or change the cluster. Accounts are given by their security identifiers (S-1-5-...),
which clusd user list and clusctl cluster access list show.

An account gets the most that any of its entries and groups allows, unless it is blocked. Changes also
apply to clients that are connected.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Short: "List the accounts that are allowed or blocked", Args: noArgs}
	cmd.AddCommand(a.shows(list, func(c *client.Client, _ []string) (view, error) { return accessList(c) }))
	add := func(use, short string, access client.Access, deny bool) {
		var yes bool
		var read bool
		sub := &cobra.Command{Use: use + " SID", Short: short, Args: takes("SID")}
		dry := dryRun(sub)
		if use == "grant" {
			sub.Flags().BoolVar(&read, "read", false, "grant read-only access")
		} else {
			sub.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
		}
		sub.RunE = func(cmd *cobra.Command, args []string) error {
			if _, err := sd.ParseSID(args[0]); err != nil {
				return exit.Usagef("%q is not a security identifier, such as S-1-5-32-544; clusctl cluster access list shows some", args[0])
			}
			if *dry {
				fmt.Fprintf(cmd.OutOrStdout(), "would %s %s\n", use, args[0])
				return nil
			}
			if use != "grant" && !yes {
				if err := confirm(cmd.Context(), fmt.Sprintf("Revoke the access of %s?", args[0])); err != nil {
					return err
				}
			}
			access := access
			if read {
				access = client.AccessRead
			}
			return a.run(cmd.Context(), func(c *client.Client) error { return c.SetAccess(args[0], access, deny) })
		}
		cmd.AddCommand(sub)
	}
	add("grant", "Grant access to an account", client.AccessFull, false)
	add("block", "Deny access to an account, regardless of its groups", client.AccessFull, true)
	add("rm", "Remove an account from the list", client.AccessNone, false)
	cmd.AddCommand(a.sddlCommands(&securable{
		what: "the cluster", rights: sd.ClusterMapping(),
		open: func(c *client.Client, _ []string) (secured, error) { return c, nil },
	})...)
	return cmd
}

func accessList(c *client.Client) (*table, error) {
	t := &table{columns: []column{{"ACCOUNT", "account", false}, {"ACCESS", "access", false}, {"HOW", "how", false}, {"SID", "sid", true}}}
	d, err := descriptor(c)
	if err != nil {
		return nil, err
	}
	if d.DACL == nil {
		t.add("Everyone", "full", "allowed", "S-1-1-0")
		return t, nil
	}
	d, err = sd.Merge(d, d, sd.DACLInformation, nil, sd.ClusterMapping()) // GENERIC_ALL is full access, too
	if err != nil {
		return nil, err
	}
	for _, ace := range d.DACL.ACEs {
		name, how, access := ace.SID.String(), "allowed", "full"
		if known, ok := accounts[name]; ok {
			name = known
		}
		if ace.Type == sd.Deny {
			how = "blocked"
		}
		if ace.Mask&sd.ClusterAll != sd.ClusterAll {
			access = "read"
		}
		t.add(name, access, how, ace.SID.String())
	}
	return t, nil
}
