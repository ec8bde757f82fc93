package main

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/cluster/accounts"
	"clusd/msrpc/auth"
)

func userCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Local accounts: add, passwd, list, rm, import",
		Long: `Manage local accounts for clients that log on with NTLM. While the node is active,
a new account is stored in the cluster database and works on all nodes. Otherwise
it is stored in users.json in the node's directory and works on that node only.
An account of the cluster hides one of the same name in users.json. Both hold NT
hashes, not passwords. Changes apply at once, and clusd audit shows who made them.
On a terminal the commands prompt for the password; otherwise they read the first
line of standard input.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	f := &userFlags{config: configFlag(cmd.PersistentFlags())}
	for _, sub := range []*cobra.Command{userAdd(f), userPasswd(f), userList(f), userRemove(f)} {
		sub.Flags().BoolVar(&f.local, "local", false, "use only this node's users.json")
		sub.Flags().BoolVar(&f.cluster, "cluster", false, "use only the cluster database")
		cmd.AddCommand(sub)
	}
	cmd.AddCommand(userImport(f))
	return cmd
}

func userAdd(f *userFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Create an account with full rights, with read access or with the given groups",
		Args:  oneName,
	}
	groups := cmd.Flags().StringSlice("group", []string{auth.SIDAdministrators}, "SIDs of the account's groups")
	readOnly := cmd.Flags().Bool("read-only", false, "grant the account read access only; the node must be active")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		op := accounts.Add
		if *readOnly {
			if f.local || cmd.Flags().Changed("group") {
				return exit.Errorf(exit.Usage, "--read-only excludes --local and --group")
			}
			op, f.cluster, *groups = accounts.AddReader, true, []string{accounts.GroupUsers}
		}
		s, err := f.open(cmd, true)
		if err != nil {
			return err
		}
		password, err := readPassword(cmd)
		if err != nil {
			return err
		}
		sid, err := s.add(op, args[0], password, *groups)
		if err == nil {
			fmt.Fprintf(cmd.OutOrStdout(), "added %s, %s\n", args[0], sid)
		}
		return err
	}
	return cmd
}

func userPasswd(f *userFlags) *cobra.Command {
	cmd := &cobra.Command{Use: "passwd NAME", Short: "Change a password", Args: oneName}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := f.open(cmd, false)
		if err != nil {
			return err
		}
		password, err := readPassword(cmd)
		if err != nil {
			return err
		}
		return s.setPassword(args[0], password)
	}
	return cmd
}

func userList(f *userFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the accounts",
		Long: `List the accounts with their SIDs and groups. Those in the cluster database are
marked "cluster". Those in users.json that cannot log on, because the cluster has
or had an account of that name, are marked "hidden".`,
		Args: noArgs,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s, err := f.open(cmd, false)
		if err != nil {
			return err
		}
		local, err := s.file.List()
		if err != nil {
			return s.fileError(err)
		}
		w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
		line := func(a auth.Account, place string) {
			cells := []string{a.Name, a.SID, strings.Join(a.Groups, ",")}
			if a.Disabled {
				cells = append(cells, "disabled")
			}
			if place != "" {
				cells = append(cells, place)
			}
			fmt.Fprintln(w, strings.Join(cells, "\t"))
		}
		for _, a := range s.shared.Accounts {
			if !f.local {
				line(auth.Account(a), "cluster")
			}
		}
		for _, a := range local {
			switch {
			case f.cluster:
			case s.shared.Hides(a.Name):
				line(a, "hidden")
			default:
				line(a, "")
			}
		}
		return w.Flush()
	}
	return cmd
}

func userRemove(f *userFlags) *cobra.Command {
	cmd := &cobra.Command{Use: "rm NAME", Short: "Delete an account", Args: oneName}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := f.open(cmd, false)
		if err != nil {
			return err
		}
		return s.remove(args[0])
	}
	return cmd
}

func userImport(f *userFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import [NAME...]",
		Short: "Move accounts from this node's users.json into the cluster database",
		Long: `Move the named accounts, or all, from this node's users.json into the cluster
database. They keep their passwords, SIDs and groups. If the cluster has an account
with the same name, password and groups, only the one in the file is removed. An
account that cannot be moved stays in the file, and the command fails after it has
moved the others.`,
	}
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		f.cluster = true
		s, err := f.open(cmd, false)
		if err != nil {
			return err
		}
		if len(names) == 0 {
			all, failed := s.file.List()
			if failed != nil {
				return s.fileError(failed)
			}
			for _, a := range all {
				names = append(names, a.Name)
			}
		}
		var refused []string
		for _, name := range names {
			switch err = s.move(name); {
			case err == nil:
			case exit.Code(err) != exit.Failure: // the other accounts would fail too
				return err
			default:
				refused = append(refused, err.Error())
			}
		}
		if len(refused) > 0 {
			return fmt.Errorf("not moved: %s", strings.Join(refused, "; "))
		}
		return nil
	}
	return cmd
}
