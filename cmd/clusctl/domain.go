package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/internal/api/control"
	"clusd/internal/api/domain"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

var errNoDomainJoin = errors.New("the server cannot join a domain: it needs a newer version of clusd")

func (a *app) activeDirectoryCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "domain", Short: "Join or leave an Active Directory domain", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	show := &cobra.Command{Use: "show", Short: "Show the domain and the cluster's accounts, and try a logon", Args: noArgs}
	cmd.AddCommand(a.joinDomainCommand(), a.shows(show, showDomain), a.domainPasswordCommand(), a.leaveDomainCommand())
	return cmd
}

func (a *app) joinDomainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "join DOMAIN", Short: "Make the cluster a member of a domain, or repair its account", Args: takes("DOMAIN"),
		Long: `Create the cluster's computer account in Active Directory or a Samba domain. Domain users can then
log on at each node and at the cluster's name, and Domain Admins have full access. The account may
create computers in its container, for the cluster's network names. The cluster registers its
names and its nodes in the domain's DNS, and changes its passwords every 30 days.

The password of --account is read from the terminal, or else from standard input. It is not kept.
An account that another machine uses is never taken over.`,
	}
	var r domain.JoinRequest
	cmd.Flags().StringVar(&r.User, "account", "Administrator", "an account that may add computers to the domain")
	cmd.Flags().StringVar(&r.OU, "ou", "", "the distinguished name of the container for the cluster's accounts")
	dry := dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		r.Domain = args[0]
		r.Password = "not read yet"
		if err = r.Check(); err != nil { // before anybody types in vain
			return exit.With(exit.Usage, err)
		}
		if *dry {
			return a.wouldChangeDomain(cmd, func(m *domain.Membership) (string, error) { return wouldJoin(m, r.Domain) })
		}
		if r.Password, err = accountPassword(cmd, r.User); err != nil {
			return exit.With(exit.Usage, err)
		}
		return changeDomain(a, cmd, control.JoinDomain, r, "The cluster is a member of "+strings.ToLower(r.Domain)+".")
	}
	return a.plain(cmd)
}

func wouldJoin(m *domain.Membership, name string) (string, error) {
	switch {
	case !m.Joined:
		return "would join " + name, nil
	case strings.EqualFold(m.Domain, name):
		return "would repair the cluster's account in " + m.Domain, nil
	}
	return "", fmt.Errorf("the cluster is a member of %s: leave that domain first", m.Domain)
}

// wouldChangeDomain prints what describe says about the present membership.
func (a *app) wouldChangeDomain(cmd *cobra.Command, describe func(*domain.Membership) (string, error)) error {
	return a.run(cmd.Context(), func(c *client.Client) error {
		m, err := readDomain(c)
		if err != nil {
			return err
		}
		text, err := describe(&m)
		if err == nil {
			fmt.Fprintln(cmd.OutOrStdout(), printable.String(text))
		}
		return err
	})
}

// forAccounts returns the description of a dry run that acts on all accounts of a member.
func forAccounts(action string) func(*domain.Membership) (string, error) {
	return func(m *domain.Membership) (string, error) {
		if !m.Joined {
			return "", errors.New("the cluster has not joined a domain")
		}
		var accounts []string
		for _, account := range m.Accounts {
			accounts = append(accounts, account.Name)
		}
		return "would " + action + " " + strings.Join(accounts, ", "), nil
	}
}

// accountPassword asks once for the password of an account, or reads it from standard input.
func accountPassword(cmd *cobra.Command, user string) (string, error) {
	if term.IsTerminal(stdin()) {
		return askSecret(cmd.Context(), "Password of "+printable.String(user))
	}
	password, err := ops.ReadSecret(cmd.InOrStdin(), "-")
	if err != nil {
		return "", fmt.Errorf("read the password from standard input: %w", err)
	}
	return password, nil
}

func (a *app) domainPasswordCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "passwd", Short: "Give the cluster's accounts new random passwords", Args: noArgs,
		Long: `Change the passwords of the cluster's account and of the accounts of its network names. Tickets that
were issued earlier keep working. Make a backup afterwards: an earlier one has the old passwords.`,
	}
	dry := dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *dry {
			return a.wouldChangeDomain(cmd, forAccounts("change the passwords of"))
		}
		return changeDomain(a, cmd, control.ChangeDomainPasswords, control.None{}, "The cluster's account has a new password.")
	}
	return a.plain(cmd)
}

func (a *app) leaveDomainCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "leave", Short: "Leave the domain, and delete the cluster's accounts there", Args: noArgs}
	var r domain.LeaveRequest
	cmd.Flags().BoolVar(&r.Force, "force", false, "leave even if no controller accepts the cluster's account")
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	dry := dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *dry {
			return a.wouldChangeDomain(cmd, forAccounts("leave the domain, and give up"))
		}
		if !*yes {
			if err := confirm(cmd.Context(), "Leave the domain? Its users will be unable to log on, and the cluster will delete its records in DNS."); err != nil {
				return err
			}
		}
		return changeDomain(a, cmd, control.LeaveDomain, r, "The cluster has left its domain.")
	}
	return a.plain(cmd)
}

// changeDomain sends a request at most once, and prints the notes of its result and done.
func changeDomain[Request any](a *app, cmd *cobra.Command, code control.JSON[Request, domain.Result], r Request, done string) error {
	a.timeout = cmp.Or(a.timeout, domain.CallTimeout)
	var result domain.Result
	lost := false
	if err := a.run(cmd.Context(), func(c *client.Client) error {
		if lost {
			return exit.Errorf(exit.Failure, "the response was lost, so the change may or may not have been made: see clusctl cluster domain show")
		}
		failed := ops.Call(c, code, r, &result)
		lost = client.Lost(failed)
		return ops.IfUnsupported(failed, errNoDomainJoin)
	}); err != nil {
		return err
	}
	for _, note := range result.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl:", printable.String(note))
	}
	fmt.Fprintln(cmd.OutOrStdout(), printable.String(done))
	return nil
}

func readDomain(c *client.Client) (m domain.Membership, err error) {
	err = ops.Call(c, control.ReadDomain, control.None{}, &m)
	return m, ops.IfUnsupported(err, errNoDomainJoin)
}

func showDomain(c *client.Client, _ []string) (view, error) {
	m, err := readDomain(c)
	return &document{m, m.Domain, func(s *screen, _ bool) {
		if !m.Joined {
			fmt.Fprintln(s, "The cluster has not joined a domain.")
			return
		}
		rows := [][2]string{
			{"Domain", m.Domain + " (" + m.NetBIOS + ")"}, {"SID", m.SID}, {"Container", m.Container}, {"Controller", m.Controller}, {"Problem", m.Problem},
		}
		for _, account := range m.Accounts {
			rows = append(rows, [2]string{"Account", accountLine(account)})
		}
		for _, row := range rows {
			if row[1] != "" {
				fmt.Fprintf(s, "%-12s%s\n", row[0], printable.String(row[1]))
			}
		}
	}}, err
}

func accountLine(a domain.Account) string {
	line := a.Name
	if a.Resource != "" {
		line += " of " + a.Resource
	}
	line += ": " + a.State
	if !a.PasswordSet.IsZero() {
		line += ", password of " + a.PasswordSet.Format(time.DateOnly)
	}
	return line
}
