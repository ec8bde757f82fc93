package suitecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/conformance/suite"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
)

// maxWorkers keeps a run from using up the server's connections.
const maxWorkers = 1024

// parse checks the flags, and completes the target and the options.
func (c *conformance) parse(cmd *cobra.Command) (err error) {
	switch {
	case c.target.Host == "" || c.admin == "" && !c.kerberos:
		return fmt.Errorf("--target and --user must be given; see %s --help", cmd.CommandPath())
	case (c.spare == "") != (c.command == ""):
		return errors.New("--spare and --spare-command must be given together")
	case reportFormats[c.format] == nil:
		return fmt.Errorf("--format: %q is not allowed; allowed: text, junit, markdown, html", c.format)
	case c.opts.Workers < 0 || c.opts.Workers > maxWorkers:
		return fmt.Errorf("--workers must be from 1 to %d", maxWorkers)
	case c.target.Patience < 0:
		return errors.New("--timeout must be positive")
	case c.readOnly:
		return checkReadOnly(cmd)
	}
	if c.opts.Match, err = regexp.Compile(c.match); err != nil {
		return fmt.Errorf("--run: %w", err)
	}
	if !c.opts.Force && !slices.ContainsFunc(suite.Cases(), func(x suite.Case) bool { return c.opts.Match.MatchString(x.ID()) }) {
		return fmt.Errorf("--run: no case matches %q", c.match)
	}
	if c.target.Address, err = netip.ParsePrefix(c.address); c.address != "" && (err != nil || !c.target.Address.Addr().Is4()) {
		return fmt.Errorf("--address: %q is not an IPv4 address with a prefix length, such as 192.0.2.50/24", c.address)
	}
	say := cmd.ErrOrStderr()
	if c.spare != "" {
		c.target.Spare = &suite.Spare{Node: c.spare, Do: shell(c.command, c.spare, say)}
	}
	c.target.Adapter, c.target.Quorum = shell(c.adapter, "an adapter", say), shell(c.quorum, "(quorum of the target)", say)
	c.target.GuestControl = shell(c.guest, "(guest)", say)
	c.target.Network, c.target.Cluster = shell(c.network, "(network)", say), shell(c.cluster, "(cluster)", say)
	c.target.DHCP = shell(c.dhcp, "(DHCP lease)", say)
	c.target.Upgrade.Type, c.target.Upgrade.Program, _ = strings.Cut(c.upgrade, "=")
	return c.readDeviations(cmd.InOrStdin())
}

func (c *conformance) readDeviations(stdin io.Reader) error {
	if c.deviations == "" {
		return nil
	}
	data, err := usertext.Load(stdin, c.deviations, usertext.MaxSettings)
	if err != nil {
		return err
	}
	if c.opts.Deviations, err = suite.ParseDeviations(data); err != nil {
		return usertext.InFile(c.deviations, err)
	}
	return nil
}

// logOn sets the accounts of the target, and gets their tickets if Kerberos is used.
func (c *conformance) logOn() error {
	admin, err := c.account(c.admin)
	if err != nil {
		return err
	}
	c.target.Admin = *admin
	if c.reader != "" {
		c.target.Reader, err = c.account(c.reader)
	}
	if c.nobody != "" && err == nil {
		c.target.Nobody, err = c.account(c.nobody)
	}
	return err
}

// account reads DOMAIN\USER%PASSWORD, or USER@REALM%PASSWORD for Kerberos. Empty text stands for
// the user's own tickets.
func (c *conformance) account(text string) (*suite.Account, error) {
	if text == "" {
		tickets, err := client.LoadTickets(os.Getenv)
		return &suite.Account{Tickets: tickets}, err
	}
	user, password, given := strings.Cut(text, "%")
	if !given {
		password = os.Getenv("CLUSD_PASSWORD")
	}
	if c.kerberos {
		name, realm, found := strings.Cut(user, "@")
		if !found {
			return nil, exit.Usagef("with --kerberos, write the account %q as USER@REALM", user)
		}
		tickets, err := client.RequestTickets(name, strings.ToUpper(realm), password, os.Getenv)
		return &suite.Account{Tickets: tickets}, err
	}
	domain, name, found := strings.Cut(user, `\`)
	if !found {
		domain, name = "", user
	}
	return &suite.Account{User: name, Domain: domain, Password: password}, nil
}

// targetIsClusd reports whether the server answers a control code that only clusd has.
func (c *conformance) targetIsClusd(ctx context.Context) bool {
	a := c.target.Admin
	server, err := client.Dial(ctx, client.Config{
		Nodes: []string{c.target.Host}, User: a.User, Domain: a.Domain, Password: a.Password, Tickets: a.Tickets,
	})
	if err != nil {
		return false
	}
	defer server.Close() //nolint:errcheck // nothing was changed
	_, err = server.Recovery()
	return err == nil
}

// shell returns a function that runs command with a verb as its last argument, or nil if command is
// empty.
func shell(command, thing string, say io.Writer) func(ctx context.Context, verb string) error {
	if command == "" {
		return nil
	}
	return func(ctx context.Context, verb string) error {
		fmt.Fprintf(say, "%s %s\n", verb, thing)
		// The command ignores Ctrl-C, because the node must still be restored after an interrupt.
		do := exec.CommandContext(ctx, "/bin/sh", "-c", "trap '' INT; "+command+" "+verb)
		if runtime.GOOS == "windows" {
			do = exec.CommandContext(ctx, "powershell.exe", "-NoProfile", "-Command", command+" "+verb)
		}
		do.Stdout, do.Stderr = say, say
		return do.Run()
	}
}
