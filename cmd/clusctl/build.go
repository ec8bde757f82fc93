package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/cmd/clusctl/internal/assemble"
	"clusd/cmd/clusctl/internal/logins"
	naming "clusd/internal/api/names"
	validation "clusd/internal/api/report"
	"clusd/internal/api/timing"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/internal/text/usertext"
	"clusd/msrpc/auth"
	"clusd/opnums/client"
)

const machinesHelp = `A machine is [USER@]HOST[=ADDRESS]. It must have clusd installed. ssh must log on there without a
question, as root or as a user who may use sudo without a password. This machine needs no ssh. The
node gets the machine's host name, and ADDRESS or else the IPv4 address that ssh reached. A machine
that has /etc/clusd/clusd.yaml keeps that file as it is.`

const repeatHelp = `All machines are checked before anything changes. After a failure, run the same command again.`

// createFlags are the flags of cluster create.
type createFlags struct {
	assemble.Cluster
	nodes                    []string
	address                  string
	noConsole, passwordStdin bool
}

func (a *app) createClusterCommand() *cobra.Command {
	var f createFlags
	cmd := &cobra.Command{
		Use:   "create NAME --node MACHINE[,MACHINE...]",
		Short: "Build a cluster of machines over ssh, with an account and the console",
		Long: "Form a cluster on the first machine, join the others, start clusd on all, add an account, and save\nit as the current login, under the name of the cluster or of --login.\n" +
			repeatHelp + "\n\n" + machinesHelp + `

The account's password comes from --password-stdin, CLUSCTL_PASSWORD or a prompt. Without a
terminal, a random one is made and saved in the profile.`,
		Args: takes("NAME"),
	}
	dry := dryRun(cmd)
	cmd.Flags().StringSliceVar(&f.nodes, "node", []string{"localhost"}, "the machines")
	cmd.Flags().StringVar(&f.address, "address", "", "a free address for the cluster, such as 192.0.2.10 or 192.0.2.10/24")
	cmd.Flags().StringVar(&f.Account, "account", "admin", "name of the first account")
	cmd.Flags().StringVar(&f.Timing, "timing", timing.Standard, "timing profile: "+strings.Join(timing.Names(), ", "))
	cmd.Flags().BoolVar(&f.noConsole, "no-console", false, "leave the console and the HTTP API off")
	cmd.Flags().BoolVar(&f.passwordStdin, "password-stdin", false, "read the account's password from the first line of standard input")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		targets, err := parseTargets(f.nodes)
		if err = errors.Join(err, f.complete(args[0]), checkFormat(a.format)); err != nil {
			return exit.With(exit.Usage, err)
		}
		plan, err := assemble.Create(cmd.Context(), f.Cluster, assemble.Inspect(cmd.Context(), targets))
		if err != nil {
			return err
		}
		planned, err := a.plannedLogin(&f, plan)
		if err != nil {
			return err
		}
		printPlanWarnings(cmd, plan)
		if !*dry {
			if err = a.buildCluster(cmd, &f, plan, planned); err != nil {
				return err
			}
		}
		return a.printPlan(cmd, strings.ToUpper(f.Name), plan, *dry)
	}
	return cmd
}

// complete checks the flags, and fills in the cluster.
func (f *createFlags) complete(name string) (err error) {
	f.Name = name
	if !f.noConsole {
		f.ConsolePort = assemble.ConsolePort
	}
	if err = naming.CheckHost(name, naming.MaxNetBIOS); err != nil {
		return fmt.Errorf("cluster %q: %w", name, err)
	}
	if _, err = timing.Profile(f.Timing); err != nil {
		return fmt.Errorf("--timing: %w", err)
	}
	if _, err = auth.NewAccount(f.Account, rand.Text(), nil); err != nil {
		return fmt.Errorf("--account: %w", err)
	}
	if single, invalid := netip.ParseAddr(f.address); invalid == nil {
		f.Address = netip.PrefixFrom(single, single.BitLen())
	} else if f.Address, invalid = netip.ParsePrefix(f.address); invalid != nil && f.address != "" {
		return fmt.Errorf("--address: %q is not allowed; allowed: an address such as 192.0.2.10 or 192.0.2.10/24", f.address)
	}
	return nil
}

func parseTargets(texts []string) (targets []assemble.Target, err error) {
	if len(texts) == 0 {
		return nil, exit.Usagef("name at least one machine")
	}
	for _, text := range texts {
		t, invalid := assemble.ParseTarget(text)
		if invalid != nil {
			err = errors.Join(err, exit.With(exit.Usage, invalid))
		}
		targets = append(targets, t)
	}
	return targets, err
}

// plannedLogin returns the login of the cluster that a plan builds. It has the password that an
// earlier run has saved, if any. It is an error if the login could not be saved.
func (a *app) plannedLogin(f *createFlags, plan *assemble.Plan) (*logins.Login, error) {
	const mapperPort = 135
	p := &logins.Login{Name: a.loginName(), Cluster: strings.ToUpper(f.Name), User: f.Account}
	for _, m := range plan.Machines {
		host := m.Address.String()
		if m.Facts.MapperPort != mapperPort {
			host = netip.AddrPortFrom(m.Address, m.Facts.MapperPort).String()
		}
		p.Hosts = append(p.Hosts, host)
		p.ClusterID = cmp.Or(p.ClusterID, m.Facts.ClusterID)
	}
	s, err := a.loadLogins()
	if err != nil {
		return nil, err
	}
	p.Password = s.PasswordFor(p)
	return p, s.Put(new(*p))
}

// buildCluster runs the plan, saves the login and tries it.
func (a *app) buildCluster(cmd *cobra.Command, f *createFlags, plan *assemble.Plan, p *logins.Login) error {
	if err := a.choosePassword(cmd, f.passwordStdin, p); err != nil {
		return err
	}
	if _, err := auth.NewAccount(p.User, p.Password, nil); err != nil {
		return exit.With(exit.Usage, err)
	}
	if strings.ContainsAny(p.Password, "\r\n") {
		return exit.Usagef("the password must be one line")
	}
	plan.Password = p.Password
	if plan.Existed {
		fmt.Fprintf(cmd.ErrOrStderr(), "cluster %s exists, and keeps its address and timing\n", strings.ToUpper(f.Name))
	}
	if err := a.runPlan(cmd, plan); err != nil {
		return err
	}
	p.ClusterID = plan.Machines[0].Facts.ClusterID
	path, err := a.saveLogin(a.progress(cmd), p)
	if err != nil {
		return fmt.Errorf("the cluster runs, but: %w", err)
	}
	fmt.Fprintf(a.progress(cmd), "saved the account %s and its password in %s\n", printable.String(p.User), path)
	c, err := client.Dial(cmd.Context(), client.Config{Nodes: p.Hosts, User: p.User, Password: p.Password, Timeout: a.timeout})
	if err != nil {
		return exit.Classify(cmd.Context(), fmt.Errorf("the cluster runs, but this machine cannot log on: %w; open ports 135 and 3346 of the nodes", err))
	}
	return c.Close()
}

// choosePassword sets the password of p. It saves a random one at once, so that no failure loses
// it.
func (a *app) choosePassword(cmd *cobra.Command, fromStdin bool, p *logins.Login) (err error) {
	switch p.Password = cmp.Or(a.getenv("CLUSCTL_PASSWORD"), p.Password); {
	case fromStdin:
		if p.Password, err = usertext.ReadLine(cmd.InOrStdin()); errors.Is(err, io.EOF) {
			err = exit.Usagef("--password-stdin: standard input is empty")
		}
	case p.Password != "":
	case term.IsTerminal(stdin()):
		p.Password, err = askNewPassword(cmd.Context(), p.User)
	default:
		var path string
		p.Password = rand.Text()
		if path, err = a.updateLogins(func(s *logins.Set) error { return s.Put(p) }); err == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "the password of %s is a random one, and is kept in %s\n", printable.String(p.User), path+logins.Suffix)
		}
	}
	return err
}

func askNewPassword(ctx context.Context, user string) (string, error) {
	password, err := askSecret(ctx, "New password of "+user)
	if err != nil {
		return "", err
	}
	again, err := askSecret(ctx, "Repeat it")
	if err == nil && again != password {
		err = exit.Usagef("the passwords differ")
	}
	return password, err
}

// progress returns where the steps are announced. A program finds them in the result.
func (a *app) progress(cmd *cobra.Command) io.Writer {
	if a.format == "json" || a.format == "yaml" {
		return io.Discard
	}
	return cmd.ErrOrStderr()
}

func (a *app) runPlan(cmd *cobra.Command, plan *assemble.Plan) error {
	err := plan.Run(cmd.Context(), func(step string) { fmt.Fprintln(a.progress(cmd), "+", printable.String(step)) })
	if err == nil {
		warnOfVotes(cmd, plan.PendingVotes)
	}
	return err
}

func printPlanWarnings(cmd *cobra.Command, plan *assemble.Plan) {
	for _, w := range plan.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", printable.String(w))
	}
}

// printPlan prints the steps of a dry run, or the nodes that the plan has made.
func (a *app) printPlan(cmd *cobra.Command, cluster string, plan *assemble.Plan, dry bool) error {
	var nodes, addresses, lines []string
	steps, notes := []string{}, []string{}
	for _, s := range plan.Steps {
		steps, lines = append(steps, s.Description), append(lines, "would "+s.Description)
	}
	if !dry {
		lines = nil
	}
	for _, m := range plan.Machines {
		nodes, addresses = append(nodes, m.Name), append(addresses, m.Address.String())
		if dry {
			continue
		}
		console := "off (http.port in its configuration)"
		if port := m.Facts.ConsolePort; port != 0 {
			console = "https://" + netip.AddrPortFrom(m.Address, port).String() + "/"
		}
		lines = append(lines, fmt.Sprintf("%s is an active node of cluster %s; console: %s", m.Name, cluster, console))
		if !m.Facts.Watchdog {
			notes = append(notes, m.Name+" has no watchdog: set fence.watchdog there before the cluster runs what must not run twice")
		}
	}
	value := map[string]any{"cluster": cluster, "nodes": nodes, "addresses": addresses, "steps": steps, "notes": notes}
	d := &document{value, cluster, func(s *screen, _ bool) {
		fmt.Fprintln(s, printable.Lines(cmp.Or(strings.Join(append(lines, notes...), "\n"), "Nothing to do.")))
	}}
	return d.print(a.screen(cmd), a.format)
}

func (a *app) addNodeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add MACHINE...",
		Short: "Join machines to the cluster over ssh, and start clusd on them",
		Long: "Join machines to the cluster, and start clusd on them. One of the cluster's nodes creates the tokens,\nso ssh must reach that too.\n" +
			repeatHelp + "\n\n" + machinesHelp,
	}
	dry := dryRun(cmd)
	via := cmd.Flags().String("via", "", "the node that creates the tokens, as [USER@]HOST (default: the first that ssh reaches)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		targets, err := parseTargets(args)
		if err = errors.Join(err, checkFormat(a.format)); err != nil {
			return err
		}
		member, err := a.findMember(cmd.Context(), *via, targets[0].User)
		if err != nil {
			return err
		}
		plan, err := assemble.Add(cmd.Context(), member, assemble.Inspect(cmd.Context(), targets))
		if err != nil {
			return err
		}
		printPlanWarnings(cmd, plan)
		if !*dry {
			if err = a.runPlan(cmd, plan); err != nil {
				return err
			}
		}
		return a.printPlan(cmd, member.Facts.Cluster, plan, *dry)
	}
	return cmd
}

// findMember returns the node via, or else a node of the configured cluster on which user can run
// commands. ssh may know a node by its name or by its address.
func (a *app) findMember(ctx context.Context, via, user string) (*assemble.Machine, error) {
	if via != "" {
		targets, err := parseTargets([]string{via})
		if err != nil {
			return nil, err
		}
		return assemble.FindMember(ctx, "", targets)
	}
	var cluster string
	var hosts []string
	err := a.run(ctx, func(c *client.Client) (err error) {
		var node string
		if cluster, node, err = c.ClusterName(); err != nil {
			return err
		}
		all, err := c.Names(client.Nodes)
		hosts = slices.Concat([]string{node}, c.Hosts(), all)
		return err
	})
	if err != nil {
		return nil, err
	}
	var targets []assemble.Target
	for _, host := range hosts {
		if bare, _, noPort := net.SplitHostPort(host); noPort == nil {
			host = bare
		}
		t, invalid := assemble.ParseTarget(strings.ToLower(host))
		if t.User = user; invalid == nil && !slices.Contains(targets, t) {
			targets = append(targets, t)
		}
	}
	return assemble.FindMember(ctx, cluster, targets)
}

func (a *app) checkMachinesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check MACHINE...",
		Short: "Check over ssh that machines can be the nodes of one cluster",
		Long: fmt.Sprintf(`Run the checks of "cluster create" and "node add", and change nothing. "clusctl validate" checks
much more, once the cluster runs. -o html prints a report for a browser.
The exit code is %d if a check fails.

%s`, exit.Unhealthy, machinesHelp),
		RunE: func(cmd *cobra.Command, args []string) error {
			targets, err := parseTargets(args)
			if a.format != "html" {
				err = errors.Join(err, checkFormat(a.format))
			}
			if err != nil {
				return err
			}
			r := assemble.Check(cmd.Context(), targets)
			if err = printValidation(a.screen(cmd), a.format, r); err == nil && r.Status == validation.Error {
				err = exit.Errorf(exit.Unhealthy, "the machines are not ready")
			}
			return err
		},
	}
}
