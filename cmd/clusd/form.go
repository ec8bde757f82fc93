package main

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/clusdb"
	"clusd/internal/timing"
)

// allowedPersonas lists the Windows versions that a cluster can report.
func allowedPersonas() string {
	years := slices.Sorted(maps.Keys(clusdb.Personas()))
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(years), " ", ", "), "[]")
}

// personaFlag adds --persona to flags.
func personaFlag(flags *pflag.FlagSet, persona *int) {
	flags.IntVar(persona, "persona", clusdb.DefaultPersona, "Windows version that clients see: "+allowedPersonas())
}

func formCommand() *cobra.Command {
	var name, node, addr, access, profile string
	var persona int
	cmd := &cobra.Command{
		Use:   "form --config FILE --name CLUSTER",
		Short: "Make a new cluster of which this node is the only one",
		Args:  noArgs,
	}
	path := configFlag(cmd.Flags())
	cmd.Flags().StringVar(&name, "name", "", "name of the cluster")
	cmd.Flags().StringVar(&access, "ip", "", "address of the cluster, with the length of its prefix, such as 192.0.2.10/24: it moves with the cluster's name")
	nodeFlags(cmd.Flags(), &node, &addr)
	personaFlag(cmd.Flags(), &persona)
	cmd.Flags().StringVar(&profile, "timing", timing.Standard, "how long a node may be silent before it is replaced: "+strings.Join(timing.Names(), ", "))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return enterWith(*path, node, addr, func(c *config) error {
			_, noLink := os.Readlink(clusdb.SecretsFile(c.databaseDir()))
			if err := form(c, name, access, profile, persona); err != nil {
				return err
			}
			if noLink == nil { // the key of a new cluster is always another one
				sayUnlinked(cmd, c)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "formed cluster %s with node %s in %s; next: %s\n",
				strings.ToUpper(name), c.nodeName, c.dir, nextSteps(c, *path))
			return nil
		})
	}
	return cmd
}

// nextSteps says what a new node still takes. What fences it is for its administrator to choose, since it resets the machine.
func nextSteps(c *config, path string) string {
	steps := "clusd user add NAME, systemctl enable --now clusd"
	if c.watchdog == "" {
		steps = "set fence.watchdog in " + path + ", " + steps
	}
	return steps
}

// form makes the database and an accounts file without accounts.
func form(c *config, cluster, access, profile string, persona int) error {
	version, ok := clusdb.Personas()[persona]
	if !ok {
		return fail(exitUsage, "--persona: %d is not allowed; allowed: %s", persona, allowedPersonas())
	}
	heartbeat, err := timing.Profile(profile)
	if err != nil {
		return fail(exitUsage, "--timing: %w", err)
	}
	if !validName(cluster) {
		return fail(exitUsage, "--name: %q is not allowed; allowed: %s", cluster, allowedName)
	}
	if strings.EqualFold(cluster, c.nodeName) {
		return fail(exitUsage, "--name: the cluster cannot have the name of its node, %s", c.nodeName)
	}
	if err = checkAddress(c.nodeAddress); err != nil {
		return err
	}
	if err = clusdb.CheckPlace(c.databaseDir()); err != nil {
		return fail(exitDatabase, "%w", err)
	}
	if formed(c) {
		return fail(exitDatabase, "%s holds a cluster already; run it, or remove that directory to begin anew", c.databaseDir())
	}
	if err = os.MkdirAll(c.dir, 0o700); err != nil {
		return fail(exitAccess, "make the node's directory: %w", err)
	}
	adapters, err := c.adapters()
	if err != nil {
		return err
	}
	cards := toInterfaces(adapters, c.label())
	point, err := parseAccessPoint(c, access, cards)
	if err != nil {
		return err
	}
	o := clusdb.FormOptions{
		Cluster: strings.ToUpper(cluster), Node: c.nodeName, Version: version, Interfaces: cards,
		Addresses: c.peerAddresses(adapters), AccessPoint: point, Heartbeat: clusdb.Heartbeat(heartbeat),
	}
	if err := clusdb.Form(c.databaseDir(), o); err != nil {
		return fail(exitDatabase, "form the cluster: %w", err)
	}
	return makeUsers(c)
}

// formed tells whether the node has a database, or what is left of one.
func formed(c *config) bool {
	ok, err := clusdb.Exists(c.databaseDir())
	return ok && err == nil || !clusdb.Vacant(c.databaseDir())
}

// parseAccessPoint reads the address of the cluster that --ip asks for. It must be in a network of the node, and no node's own.
func parseAccessPoint(c *config, text string, cards []clusdb.Interface) (netip.Prefix, error) {
	if text == "" {
		return netip.Prefix{}, nil
	}
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Addr().IsUnspecified() || p.Addr().IsMulticast() || p == p.Masked() {
		return p, fail(exitUsage, "--ip: %q is not allowed; allowed: an address with the length of its prefix, such as 192.0.2.10/24", text)
	}
	if c.nodeAddress.IsLoopback() {
		return p, fail(exitUsage, "--ip: a node on the loopback, %s, has no network on which an address could move", c.nodeAddress)
	}
	var networks []string
	for _, card := range cards {
		for _, own := range card.Prefixes {
			switch {
			case own.Addr() == p.Addr():
				return p, fail(exitUsage, "--ip: %s is this node's own address, on %s: the cluster needs one of its own", p.Addr(), card.Name)
			case own.Contains(p.Addr()):
				return p, nil
			}
			networks = append(networks, own.Masked().String())
		}
	}
	return p, fail(exitUsage, "--ip: %s is in no network of this node: it has %s", p.Addr(), strings.Join(networks, ", "))
}
