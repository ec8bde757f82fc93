package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/logins"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

func (a *app) loginCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "login --host NODE[,NODE...] [--user NAME | --kerberos] [--login NAME]",
		Short: "Verify an account and save it as the current login, or manage the saved logins",
		Long: `Verify an account and save it with its password in the profile, a file that only you can read.
On a terminal, login prompts for the password. Otherwise it reads one line from standard input.
With --kerberos no password is saved: clusctl uses the tickets from kinit or your domain logon.

The login gets the name of its cluster, or that of --login. The logins of other clusters stay.`,
		Args: noArgs,
		RunE: a.logIn,
	}
	cmd.AddCommand(
		&cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List the saved logins", Args: noArgs, RunE: a.showLogins},
		&cobra.Command{Use: "show NAME", Short: "Show a saved login, without its password", Args: takes("NAME"), ValidArgsFunction: a.completeLogin, RunE: a.showLogins},
		a.editLoginCommand("use NAME", "Make a login the current one", func(s *logins.Set, l *logins.Login, _ []string) error {
			s.Current = l
			return nil
		}),
		a.editLoginCommand("rename NAME NEW", "Rename a login", func(s *logins.Set, l *logins.Login, args []string) error {
			return s.Rename(l, args[1])
		}),
		a.editLoginCommand("rm NAME", "Remove a login with its password", func(s *logins.Set, l *logins.Login, _ []string) error {
			s.Remove(l)
			return nil
		}, "remove"),
	)
	return cmd
}

func (a *app) logIn(cmd *cobra.Command, _ []string) error {
	a.input = cmd.InOrStdin()
	cfg, err := a.config(cmd.Context())
	if err != nil {
		return err
	}
	if cfg.Local != nil {
		return exit.Usagef("login needs --host and an account; root on this node needs no login")
	}
	cfg.Stay = true // save all nodes
	c, err := client.Dial(cmd.Context(), cfg)
	if err != nil {
		return exit.Classify(cmd.Context(), err)
	}
	l := &logins.Login{Name: a.loginName(), Hosts: c.Hosts(), Kerberos: cfg.Tickets != nil, User: cfg.User, Password: cfg.Password}
	if cfg.Domain != "" {
		l.User = cfg.Domain + `\` + l.User
	}
	if err = errors.Join(identifyLogin(c, l), c.Close()); err != nil {
		return exit.Classify(cmd.Context(), err)
	}
	path, err := a.saveLogin(cmd.ErrOrStderr(), l)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Saved in %s.\n", path)
	return nil
}

// identifyLogin fills in the name and the ID of the cluster.
func identifyLogin(c *client.Client, l *logins.Login) (err error) {
	if l.Cluster, _, err = c.ClusterName(); err != nil {
		return err
	}
	if l.ClusterID, err = ops.ClusterID(c); client.Refused(err) { // the registry has its own access list
		return nil
	}
	return err
}

// saveLogin stores a login as the current one, and returns the path of the profile. It writes a
// note if later commands go to another cluster than before.
func (a *app) saveLogin(notes io.Writer, l *logins.Login) (string, error) {
	var former *logins.Login
	path, err := a.updateLogins(func(s *logins.Set) error {
		if err := s.Put(l); err != nil {
			return err
		}
		former = s.Current
		s.Current = l
		return nil
	})
	if err == nil && former != nil && former != l && !former.SameCluster(l) {
		fmt.Fprintf(notes, "the current login is now %s; to go back, run clusctl login use %s\n", l.Name, former.Name)
	}
	return path, err
}

// showLogins prints all logins, or the one that args names.
func (a *app) showLogins(cmd *cobra.Command, args []string) error {
	if err := checkFormat(a.format); err != nil {
		return err
	}
	s, err := a.loadLogins()
	if err != nil {
		return err
	}
	type row struct {
		logins.Login
		Current bool `json:"current"`
	}
	rows := []row{}
	t := &table{empty: "There are no saved logins.", columns: []column{
		{"NAME", "name", false}, {"CURRENT", "current", false}, {"CLUSTER", "cluster", false}, {"ACCOUNT", "user", false}, {"HOSTS", "hosts", false},
	}}
	slices.SortFunc(s.All, func(x, y *logins.Login) int { return strings.Compare(x.Name, y.Name) })
	for _, l := range s.All {
		l.Password = ""
		rows = append(rows, row{*l, l == s.Current})
		mark := ""
		if l == s.Current {
			mark = "*"
		}
		account := l.User
		if l.Kerberos {
			account = "(Kerberos)"
		}
		t.add(l.Name, mark, l.Cluster, account, strings.Join(l.Hosts, ","))
	}
	a.warnOfOverride(cmd)
	if len(args) == 0 {
		return typedTable{t, rows}.print(a.screen(cmd), a.format)
	}
	one, err := typedTable{t, rows}.one("login", args[0])
	if err != nil {
		return err
	}
	return one.print(a.screen(cmd), a.format)
}

// warnOfOverride warns if commands do not go to the current login.
func (a *app) warnOfOverride(cmd *cobra.Command) {
	for _, variable := range []string{"CLUSCTL_HOST", "CLUSCTL_LOGIN"} {
		if a.getenv(variable) != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "clusctl: warning: %s is set, and overrides the current login\n", variable)
		}
	}
}

// editLoginCommand returns a command that changes the login in its first argument.
func (a *app) editLoginCommand(use, short string, edit func(*logins.Set, *logins.Login, []string) error, aliases ...string) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Aliases: aliases, Args: takes(strings.Fields(use)[1:]...), ValidArgsFunction: a.completeLogin}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.warnOfOverride(cmd)
		_, err := a.updateLogins(func(s *logins.Set) error {
			l, err := s.Get(args[0])
			if err != nil {
				return err
			}
			return edit(s, l, args)
		})
		return err
	}
	return a.plain(cmd)
}

func (a *app) completeLogin(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
	if s, err := a.loadLogins(); err == nil {
		for _, l := range s.All {
			names = append(names, l.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func (a *app) logoutCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "logout",
		Short: "Remove the account and its password from a login",
		Long: `Remove the account and its password from the login that other commands would use. The hosts stay,
so the next login needs no --host. Kerberos tickets are not affected: remove them with kdestroy.`,
		Args: noArgs,
		RunE: a.logOut,
	})
}

func (a *app) logOut(cmd *cobra.Command, _ []string) error {
	errNoAccount := errors.New("no account")
	name := ""
	path, err := a.updateLogins(func(s *logins.Set) error {
		c, _, err := a.chooseLogin(s)
		if err != nil {
			return err
		}
		if !c.HasAccount() {
			return errNoAccount
		}
		name = c.Name
		c.User, c.Password, c.Kerberos = "", "", false
		return nil
	})
	switch {
	case errors.Is(err, errNoAccount):
		fmt.Fprintln(cmd.OutOrStdout(), "The profile has no account.")
	case err != nil:
		return err
	default:
		fmt.Fprintf(cmd.OutOrStdout(), "Removed the account from %s (login %s).\n", path, name)
	}
	return nil
}
