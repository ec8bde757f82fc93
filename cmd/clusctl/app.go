package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"clusd/cmd/clusctl/internal/logins"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
)

// app holds the state that all commands share: the cluster's hosts, the account and the output
// format.
type app struct {
	loginFlag    loginFlag
	login        *choice // set by config
	hosts        []string
	user         string
	kerberos     bool
	format       string
	timeout      time.Duration
	password     string        // remembered, so that the user is asked only once
	retryTimeout time.Duration // how long apply retries during a leader change or a restart
	quiet        bool          // never prompt
	input        io.Reader     // login reads the password from here if there is no terminal
	nodeConfig   string        // the configuration file of this machine's node

	getenv func(string) string
}

func newApp() *app {
	return &app{format: "table", retryTimeout: time.Minute, nodeConfig: "/etc/clusd/clusd.yaml", getenv: os.Getenv}
}

// config builds the client configuration from flags, environment and profile, in that order of
// precedence. It chooses the login once, so a running command stays with its cluster.
func (a *app) config(ctx context.Context) (client.Config, error) {
	if a.login == nil {
		s, err := a.loadLogins()
		if err != nil {
			return client.Config{}, err
		}
		chosen, hosts, err := a.chooseLogin(s)
		if err != nil {
			return client.Config{}, err
		}
		a.login = chosen
		if len(hosts) > 0 {
			a.hosts = hosts
		}
	}
	cfg := client.Config{Nodes: logins.SplitHosts(a.hosts), User: a.user, Timeout: a.timeout, Reasons: true}
	if len(cfg.Nodes) == 0 {
		err := a.useLocalNode(&cfg)
		return cfg, err
	}
	err := a.account(ctx, &cfg)
	return cfg, err
}

// account fills in the credentials: an account with its password, or the user's Kerberos tickets.
func (a *app) account(ctx context.Context, cfg *client.Config) (err error) {
	p := a.login
	if a.kerberos && a.user != "" {
		return exit.Usagef("--kerberos uses the account of your tickets: omit --user, or run kinit %s", a.user)
	}
	if cfg.User == "" && !a.kerberos && !p.pinned {
		cfg.User = a.getenv("CLUSCTL_USER")
	}
	named := cfg.User != ""
	if !named && !a.kerberos && !p.Kerberos {
		cfg.User = p.User
	}
	if cfg.User == "" {
		cfg.Tickets, err = client.LoadTickets(a.getenv)
		if errors.Is(err, client.ErrNoTickets) && !a.kerberos && !p.Kerberos {
			return exit.Usagef("no account named: give --user, set CLUSCTL_USER, run clusctl login, or log on to a domain with kinit")
		}
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		return nil
	}
	a.findPassword(cfg, named)
	if cfg.Password == "" {
		if a.quiet {
			return exit.Usagef("no password for %s", cfg.User)
		}
		if a.password, err = a.askPassword(ctx, cfg.User); err != nil {
			return err
		}
		cfg.Password = a.password
	}
	if domain, name, ok := strings.Cut(cfg.User, `\`); ok {
		cfg.Domain, cfg.User = domain, name
	}
	return nil
}

// findPassword fills in a password that needs no prompt. A saved one limits the hosts to its own.
func (a *app) findPassword(cfg *client.Config, accountNamed bool) {
	p := a.login
	// The command login always asks, because the password may have changed.
	saved := p.Password != "" && cfg.User == p.User && a.input == nil
	if overridden := p.pinned && (saved || a.getenv("CLUSCTL_HOST") != ""); a.password == "" && !overridden {
		a.password = a.getenv("CLUSCTL_PASSWORD")
	}
	if trusted := p.among.Trusted(p.Login, cfg.Nodes, accountNamed); a.password == "" && saved && len(trusted) > 0 {
		a.password = p.Password // also valid at the hosts that are discovered later
		a.hosts, cfg.Nodes = trusted, trusted
	}
	cfg.Password = a.password
}

func (a *app) askPassword(ctx context.Context, user string) (string, error) {
	if !term.IsTerminal(stdin()) {
		if a.input != nil {
			line, err := usertext.ReadLine(a.input)
			if err != nil && !errors.Is(err, io.EOF) {
				return "", exit.Usagef("read the password: %w", err)
			}
			if line != "" {
				return line, nil
			}
		}
		return "", exit.Usagef("no password for %s: set CLUSCTL_PASSWORD, or run clusctl login", user)
	}
	return askSecret(ctx, "Password of "+user)
}

// askSecret prompts on the terminal, and reads a line without showing it.
func askSecret(ctx context.Context, prompt string) (string, error) {
	fmt.Fprintf(os.Stderr, "%s: ", prompt)
	return readTerminal(ctx, func() (string, error) {
		b, err := term.ReadPassword(stdin())
		fmt.Fprintln(os.Stderr)
		return string(b), err
	})
}

func stdin() int { return int(os.Stdin.Fd()) }

// readTerminal calls read and returns its result. If ctx ends (Ctrl-C), it abandons read, because
// the program is about to exit.
func readTerminal(ctx context.Context, read func() (string, error)) (string, error) {
	before, err := term.GetState(stdin())
	if err != nil {
		return "", err
	}
	var text string
	done := make(chan struct{})
	go func() {
		text, err = read()
		close(done)
	}()
	select {
	case <-done:
		return text, err
	case <-ctx.Done():
		fmt.Fprintln(os.Stderr)
		return "", errors.Join(context.Cause(ctx), term.Restore(stdin(), before)) // read may have turned off echo
	}
}

// run connects and calls fn. If the connection is lost, it calls fn again at another node.
func (a *app) run(ctx context.Context, fn func(c *client.Client) error) error {
	return a.connected(ctx, false, fn)
}

// repeat calls poll at the given interval, on one connection, until poll is done or ctx ends. After
// an error it calls onError and reconnects, unless a retry cannot help.
func (a *app) repeat(ctx context.Context, every time.Duration, onError func(err error), poll func(c *client.Client) (done bool, err error)) error {
	for {
		done := false
		err := a.connected(ctx, true, func(c *client.Client) (err error) {
			for {
				if done, err = poll(c); done || err != nil {
					return err
				}
				ops.Sleep(ctx, every)
			}
		})
		switch {
		case done, slices.Contains([]int{exit.Usage, exit.Refused, exit.NotFound}, exit.Code(err)):
			return err
		case ctx.Err() != nil:
			return nil
		}
		onError(err)
		ops.Sleep(ctx, every)
	}
}

// connected connects and calls fn. With stay, the client also discovers the other nodes.
func (a *app) connected(ctx context.Context, stay bool, fn func(c *client.Client) error) error {
	if err := checkFormat(a.format); err != nil {
		return err
	}
	cfg, err := a.config(ctx)
	if err != nil {
		return err
	}
	cfg.Stay = stay
	c, err := client.Dial(ctx, cfg)
	if err == nil {
		if cfg.Local == nil {
			a.hosts = c.Hosts() // the configured hosts may be down at the next connection
		}
		err = c.Do(ctx, func() error { return fn(c) })
	}
	if c != nil {
		err = errors.Join(err, c.Close())
	}
	return exit.Classify(ctx, err)
}
