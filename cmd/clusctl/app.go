package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/opnums/client"
)

// app is what all commands share: where the cluster is, who asks, how answers look.
type app struct {
	hosts        []string
	user         string
	kerberos     bool
	format       string
	timeout      time.Duration
	password     string        // that was typed
	retryTimeout time.Duration // how long apply waits for a cluster that changes its leader, or starts again
	quiet        bool          // nobody is there to be asked
	input        io.Reader     // of login, which begins with the password where there is no terminal

	getenv func(string) string
}

func newApp() *app { return &app{format: "table", retryTimeout: time.Minute, getenv: os.Getenv} }

// profile is the file that says where the cluster is, for when neither flags nor environment do.
type profile struct {
	Hosts    []string `yaml:"hosts"`
	Kerberos bool     `yaml:"kerberos,omitempty"` // log on with the user's tickets
	User     string   `yaml:"user,omitempty"`
	Password string   `yaml:"password,omitempty"`
}

// profilePath is where it lies: CLUSCTL_PROFILE, else clusctl.yaml in the user's configuration
// directory.
func (a *app) profilePath() (string, error) {
	if path := a.getenv("CLUSCTL_PROFILE"); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the profile: %w; name it in CLUSCTL_PROFILE", err)
	}
	return filepath.Join(dir, "clusd", "clusctl.yaml"), nil
}

// loadProfile reads it; one that is not there is empty. Others must not read it, for it holds a
// password.
func (a *app) loadProfile() (*profile, error) {
	path, err := a.profilePath()
	if err != nil {
		return &profile{}, nil // as of a service, which has no home: the environment may say all
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &profile{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	if runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 { // Windows has no mode bits
		return nil, exit.Usagef("profile %s may be read by others: chmod 600 it", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	p := &profile{}
	if err := yaml.UnmarshalWithOptions(text, p, yaml.Strict()); err != nil {
		return nil, exit.Usagef("profile %s: %s; allowed keys: hosts, kerberos, user, password", path, yaml.FormatError(err, false, true))
	}
	return p, nil
}

func (a *app) saveProfile(p *profile) (string, error) {
	path, err := a.profilePath()
	if err != nil {
		return "", err
	}
	text, err := yaml.Marshal(p)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", fmt.Errorf("profile: %w", err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return "", fmt.Errorf("profile: %w", err)
	}
	return path, nil
}

// config gathers what flags, environment and profile say, in this order.
func (a *app) config(ctx context.Context) (client.Config, error) {
	p, err := a.loadProfile()
	if err != nil {
		return client.Config{}, err
	}
	cfg := client.Config{Nodes: a.hosts, User: a.user, Timeout: a.timeout}
	if env := a.getenv("CLUSCTL_HOST"); len(cfg.Nodes) == 0 && env != "" {
		cfg.Nodes = strings.Split(env, ",")
	}
	if len(cfg.Nodes) == 0 {
		cfg.Nodes = p.Hosts
	}
	cfg.Nodes = listed(cfg.Nodes)
	if len(cfg.Nodes) == 0 {
		return cfg, exit.Usagef("no cluster named: give --host, set CLUSCTL_HOST, or run clusctl login")
	}
	return cfg, a.account(ctx, &cfg, p)
}

// listed are the hosts of lists as they are written, with commas or blanks.
func listed(hosts []string) []string {
	return strings.FieldsFunc(strings.Join(hosts, ","), func(r rune) bool { return r == ',' || r == ' ' })
}

// lists tells whether the profile is for all these hosts, or for any.
func (p *profile) lists(hosts []string) bool {
	own := listed(p.Hosts)
	return len(own) == 0 || !slices.ContainsFunc(hosts, func(host string) bool {
		return !slices.ContainsFunc(own, func(o string) bool { return strings.EqualFold(o, host) })
	})
}

// account says who asks: an account and its password, or whose Kerberos tickets are here.
func (a *app) account(ctx context.Context, cfg *client.Config, p *profile) (err error) {
	if a.kerberos && a.user != "" {
		return exit.Usagef("--kerberos takes the account of the tickets: leave out --user, or kinit %s", a.user)
	}
	if cfg.User == "" && !a.kerberos {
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
	cfg.Password = cmp.Or(a.password, a.getenv("CLUSCTL_PASSWORD"))
	// An account that is named at other hosts may be another one of that name. Login asks anew: the
	// password may have changed.
	if cfg.Password == "" && cfg.User == p.User && (!named || p.lists(cfg.Nodes)) && a.input == nil {
		a.password = p.Password // also at the hosts that the cluster names
		cfg.Password = a.password
	}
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

func (a *app) askPassword(ctx context.Context, user string) (string, error) {
	if !term.IsTerminal(stdin()) {
		if a.input != nil {
			line, err := bufio.NewReader(a.input).ReadString('\n')
			if line = strings.TrimRight(line, "\r\n"); line != "" {
				return line, nil
			}
			if err != nil && !errors.Is(err, io.EOF) {
				return "", fmt.Errorf("read the password: %w", err)
			}
		}
		return "", exit.Usagef("no password for %s: set CLUSCTL_PASSWORD, or run clusctl login", user)
	}
	fmt.Fprintf(os.Stderr, "Password of %s: ", user)
	return typed(ctx, func() (string, error) {
		b, err := term.ReadPassword(stdin())
		fmt.Fprintln(os.Stderr)
		return string(b), err
	})
}

func stdin() int { return int(os.Stdin.Fd()) }

// typed is what read gets from the terminal. When ctx ends, which is by Ctrl-C, so does the
// program: nobody waits for read then.
func typed(ctx context.Context, read func() (string, error)) (string, error) {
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
		return "", errors.Join(context.Cause(ctx), term.Restore(stdin(), before)) // read may have it hide what is typed
	}
}

// run connects and does something, again at another node when that is lost.
func (a *app) run(ctx context.Context, fn func(c *client.Client) error) error {
	return a.connected(ctx, false, fn)
}

// repeat looks every so often, on one connection, until that is done or ctx ends. When it fails,
// which say is told, it goes on later, unless that would be in vain.
func (a *app) repeat(ctx context.Context, every time.Duration, say func(err error), look func(c *client.Client) (done bool, err error)) error {
	for {
		done := false
		err := a.connected(ctx, true, func(c *client.Client) (err error) {
			for {
				if done, err = look(c); done || err != nil {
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
		say(err)
		ops.Sleep(ctx, every)
	}
}

// connected connects and does something; to stay, the client finds out where else the cluster can
// be reached.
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
		a.hosts = c.Hosts() // for the next time: those that were given may be gone then
		err = c.Do(ctx, func() error { return fn(c) })
	}
	if c != nil {
		err = errors.Join(err, c.Close())
	}
	return exit.Classify(ctx, err)
}

func (a *app) loginCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "login --host NODE[,NODE...] [--user NAME | --kerberos]",
		Short: "Check an account and remember it in the profile",
		Long: `Check an account and remember it, with its password, in the profile, a file that only you can read. The password is asked for on a
terminal; elsewhere it is a line of the input. With --kerberos the profile says only that your tickets are to be used, which kinit or your
logon to the domain has got.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.input = cmd.InOrStdin()
			cfg, err := a.config(cmd.Context())
			if err != nil {
				return err
			}
			cfg.Stay = true // to know all nodes
			c, err := client.Dial(cmd.Context(), cfg)
			if err != nil {
				return exit.Classify(cmd.Context(), err)
			}
			if err = c.Close(); err != nil {
				return err
			}
			user := cfg.User
			if cfg.Domain != "" {
				user = cfg.Domain + `\` + user
			}
			path, err := a.saveProfile(&profile{Hosts: c.Hosts(), Kerberos: cfg.Tickets != nil, User: user, Password: cfg.Password})
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "Saved in %s.\n", path)
			}
			return err
		},
	}
}
