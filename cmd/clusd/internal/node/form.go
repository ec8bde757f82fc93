package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/api/routed"
	"clusd/internal/api/timing"
	"clusd/internal/cluster/netmon"
	"clusd/internal/host/atomicfile"
	"clusd/msrpc/auth"
)

// AllowedPersonas lists the Windows versions that a cluster can report.
func AllowedPersonas() string {
	years := slices.Sorted(maps.Keys(schema.Personas()))
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(years), " ", ", "), "[]")
}

// Form creates the database of a new cluster and an empty accounts file.
func Form(c *config.Config, cluster, access, profile string, persona int) error {
	version, ok := schema.Personas()[persona]
	if !ok {
		return exit.Errorf(exit.Usage, "--persona: %d is not allowed; allowed: %s", persona, AllowedPersonas())
	}
	heartbeat, err := timing.Profile(profile)
	if err != nil {
		return exit.Errorf(exit.Usage, "--timing: %w", err)
	}
	if !config.ValidName(cluster) {
		return exit.Errorf(exit.Usage, "--name: %q is not allowed; allowed: %s", cluster, config.AllowedName)
	}
	if strings.EqualFold(cluster, c.NodeName) {
		return exit.Errorf(exit.Usage, "--name: the cluster cannot have the name of its node, %s", c.NodeName)
	}
	if err = checkAddress(c.NodeAddress); err != nil {
		return err
	}
	if err = clusdb.CheckPlace(c.DatabaseDir()); err != nil {
		return exit.Errorf(exit.Database, "%w", err)
	}
	if HasDatabase(c) {
		return exit.Errorf(exit.Database, "%s holds a cluster already; run it, or remove that directory to start over", c.DatabaseDir())
	}
	if err = atomicfile.MkdirAll(c.Dir, 0o700); err != nil {
		return exit.Errorf(exit.Access, "create the node's directory: %w", err)
	}
	if err = endLinger(c); err != nil {
		return err
	}
	adapters, err := c.Network().Adapters()
	if err != nil {
		return err
	}
	cards := netmon.ToInterfaces(adapters, c.Network().Label())
	point, err := parseAccessPoint(c, access, cards)
	if err != nil {
		return err
	}
	o := clusdb.FormOptions{
		Cluster: strings.ToUpper(cluster), Node: c.NodeName, Version: version, Interfaces: cards,
		Addresses: c.Network().PeerAddresses(adapters), AccessPoint: point, Heartbeat: schema.Heartbeat(heartbeat),
	}
	if err := clusdb.Form(c.DatabaseDir(), o); err != nil {
		return exit.Errorf(exit.Database, "form the cluster: %w", err)
	}
	return errors.Join(BindMachine(c), CreateUsers(c))
}

// parseAccessPoint parses the value of --ip. The address must be in one of the node's networks and
// must not be the node's own.
func parseAccessPoint(c *config.Config, text string, cards []schema.Interface) (netip.Prefix, error) {
	if text == "" {
		return netip.Prefix{}, nil
	}
	p, err := netip.ParsePrefix(text)
	_, isRouted := routed.Choose(cards, func(i schema.Interface) netip.Addr { return i.Router }, p.Addr())
	isSubnet := p == p.Masked() && (!isRouted || !p.IsSingleIP())
	if err != nil || p.Addr().IsUnspecified() || p.Addr().IsMulticast() || isSubnet {
		return p, exit.Errorf(exit.Usage, "--ip: %q is not allowed; allowed: an address with the length of its prefix, such as 192.0.2.10/24", text)
	}
	if c.NodeAddress.IsLoopback() {
		return p, exit.Errorf(exit.Usage, "--ip: a node on a loopback address (%s) cannot have a cluster address", c.NodeAddress)
	}
	var networks []string
	for _, card := range cards {
		for _, own := range card.Prefixes {
			switch {
			case own.Addr() == p.Addr():
				return p, exit.Errorf(exit.Usage, "--ip: %s is this node's own address, on %s: the cluster needs one of its own", p.Addr(), card.Name)
			case own.Contains(p.Addr()):
				return p, nil
			}
			networks = append(networks, own.Masked().String())
		}
	}
	if isRouted && p.Addr().IsGlobalUnicast() {
		return p, nil
	}
	return p, exit.Errorf(exit.Usage, "--ip: %s is in no network of this node: it has %s", p.Addr(), strings.Join(networks, ", "))
}

// JoinOptions are the options of Join.
type JoinOptions struct {
	Token            string
	Replace, Witness bool
	SetAside         bool // see clusdb.JoinOptions
	Accept           func(key []byte) error
}

// Join joins the cluster of host, and creates the node's identity and accounts file.
func Join(ctx context.Context, c *config.Config, host string, j JoinOptions) (clusdb.Joined, error) {
	if err := checkAddress(c.NodeAddress); err != nil {
		return clusdb.Joined{}, err
	}
	if err := clusdb.CheckPlace(c.DatabaseDir()); err != nil {
		return clusdb.Joined{}, exit.Errorf(exit.Database, "%w", err)
	}
	if _, _, err := net.SplitHostPort(host); err != nil {
		host = net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(clusdb.PeerPort))
	}
	o, err := machineJoinOptions(c)
	if err != nil {
		return clusdb.Joined{}, err
	}
	if err = atomicfile.MkdirAll(c.Dir, 0o700); err != nil {
		return clusdb.Joined{}, exit.Errorf(exit.Access, "create the node's directory: %w", err)
	}
	if err = endLinger(c); err != nil {
		return clusdb.Joined{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	o.Host, o.Token, o.Replace, o.Witness, o.SetAside, o.Accept = host, j.Token, j.Replace, j.Witness, j.SetAside, j.Accept
	joined, err := clusdb.Join(ctx, c.DatabaseDir(), o)
	if errors.Is(err, clusdb.ErrInUse) {
		return joined, databaseError(c, "join", err)
	}
	if refused := (*peer.Refused)(nil); errors.As(err, &refused) {
		return joined, exit.Errorf(exit.Database, "%w", err)
	}
	if err != nil {
		return joined, err
	}
	return joined, errors.Join(BindMachine(c), CreateUsers(c))
}

// machineJoinOptions describes this machine to a cluster that it joins.
func machineJoinOptions(c *config.Config) (clusdb.JoinOptions, error) {
	adapters, err := c.Network().Adapters()
	return clusdb.JoinOptions{
		Node: c.NodeName, Program: buildinfo.Version,
		Interfaces: netmon.ToInterfaces(adapters, c.Network().Label()), Addresses: c.Network().PeerAddresses(adapters),
	}, err
}

// CreateUsers creates an empty accounts file unless one exists.
func CreateUsers(c *config.Config) error {
	if _, err := auth.CreateUsers(c.UsersFile()); err != nil && !errors.Is(err, fs.ErrExist) {
		return exit.Errorf(exit.Access, "create the accounts file: %w", err)
	}
	return nil
}

// LoadUsers opens the node's accounts file.
func LoadUsers(c *config.Config) (*auth.Users, error) {
	users, err := auth.LoadUsers(c.UsersFile())
	if errors.Is(err, fs.ErrNotExist) {
		if !HasDatabase(c) {
			return nil, exit.Errorf(exit.Database, "%s: %w", c.DatabaseDir(), errNoDatabase)
		}
		return nil, exit.Errorf(exit.Database, "%s: no such file; clusd user add NAME recreates it", c.UsersFile())
	}
	if err != nil {
		return nil, exit.Errorf(exit.Access, "%w", err)
	}
	return users, nil
}
