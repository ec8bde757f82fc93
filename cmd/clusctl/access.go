package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"clusd/clusdb/sd"
	"clusd/internal/api/access"
	"clusd/internal/api/control"
	"clusd/internal/cluster/accesslist"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) accessCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "access",
		Short: "Show and change which accounts may read or change the cluster",
		Long: `Show and change which accounts may read or change the cluster. Give an account of the cluster by its
name, and any other account or group by its security identifier (S-1-5-...).

An account gets the most that any of its entries and groups allows, unless it is blocked. Changes also
apply to clients that are connected.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Short: "List the accounts that are allowed or blocked", Args: noArgs}
	cmd.AddCommand(a.shows(list, func(c *client.Client, _ []string) (view, error) { return accessList(c) }))
	cmd.AddCommand(
		a.setAccessCommand("grant", "Grant access to an account", client.AccessFull),
		a.setAccessCommand("block", "Deny access to an account, regardless of its groups", client.AccessFull),
		a.setAccessCommand("rm", "Remove an account from the list", client.AccessNone),
	)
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
	names, err := accountNames(c)
	if client.Unready(err) { // after another error, such as a missing db.key, SIDs stand in for names
		return nil, err
	}
	entries, err := accesslist.Entries(d, names)
	for _, e := range entries {
		how := "allowed"
		if e.Blocked {
			how = "blocked"
		}
		t.add(e.Account, accessWord(e.Access), how, e.SID)
	}
	return t, err
}

func accessWord(level access.Level) string {
	if level == access.All {
		return "full"
	}
	return string(level)
}

func accountNames(c *client.Client) (names []access.Name, err error) {
	err = ops.Call(c, control.ListAccountNames, control.None{}, &names)
	return names, err
}

func (a *app) setAccessCommand(verb, short string, level client.Access) *cobra.Command {
	var read bool
	cmd := &cobra.Command{Use: verb + " ACCOUNT", Short: short, Args: takes("ACCOUNT")}
	dryRun(cmd)
	if verb == "grant" {
		cmd.Flags().BoolVar(&read, "read", false, "grant read-only access")
	} else {
		yesFlag(cmd)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		sid, err := a.resolveAccount(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		name, question := printable.String(args[0]), ""
		if verb != "grant" {
			question = fmt.Sprintf("Revoke the access of %s?", name)
		}
		if read {
			level = client.AccessRead
		}
		return a.change(cmd, question, described("would "+verb+" "+name, func(c *client.Client) error {
			if failed := c.SetAccess(sid.String(), level, verb == "block"); failed != nil || level == client.AccessFull || c.InDryRun() {
				return failed
			}
			names, _ := accountNames(c) // the change is made, and the warning is optional
			if i := slices.IndexFunc(names, func(n access.Name) bool { return n.SID == sid.String() && n.Access == access.All }); i >= 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "clusctl: warning: %s still has full access through a group\n", printable.String(names[i].Name))
			}
			return nil
		}))
	}
	return cmd
}

// resolveAccount returns the SID of an account. It asks the cluster only about a name.
func (a *app) resolveAccount(ctx context.Context, account string) (sid sd.SID, err error) {
	if sid, err = sd.ParseSID(account); err == nil {
		return sid, nil
	}
	var names []access.Name
	err = a.run(ctx, func(c *client.Client) (failed error) {
		names, failed = accountNames(c)
		return failed
	})
	if errors.Is(err, ops.ErrNoBulk) {
		return "", exit.Usagef("%q is not a security identifier, such as S-1-5-32-544, and this server does not look up names", account)
	}
	if err != nil {
		return "", err
	}
	if sid, err = accesslist.Resolve(account, names); err != nil {
		return "", exit.Usagef("%w", err)
	}
	return sid, nil
}
