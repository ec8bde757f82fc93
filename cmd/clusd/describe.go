package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/detect"
	"clusd/internal/api/report"
	"clusd/resmon/types/address"
)

// describeCommand prints a report.Machine for clusctl, which runs it over ssh. It changes nothing.
func describeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "describe", Hidden: true, Args: noArgs}
	path := configFlag(cmd.Flags())
	cmd.AddCommand(portsCommand(), holderCommand())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var m report.Machine
		if err := errors.Join(describeHost(&m), describeNode(cmd.Context(), *path, &m)); err != nil {
			return err
		}
		m.Time = time.Now()
		return json.NewEncoder(cmd.OutOrStdout()).Encode(m)
	}
	return cmd
}

// holderCommand prints the hardware address of the neighbour that has an IP address, if any.
func holderCommand() *cobra.Command {
	return &cobra.Command{Use: "holder ADDRESS", Hidden: true, Args: cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
		ip, err := netip.ParseAddr(args[0])
		if err != nil {
			return err
		}
		mac, err := address.Holder(cmd.Context(), ip)
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), cmp.Or(mac.String(), "none"))
		return nil
	}}
}

func describeHost(m *report.Machine) (err error) {
	if m.Hostname, err = os.Hostname(); err != nil {
		return err
	}
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		if p, invalid := netip.ParsePrefix(a.String()); invalid == nil {
			m.Addresses = append(m.Addresses, p)
		}
	}
	adapters, unlisted := detect.Adapters()
	for _, a := range adapters {
		for _, p := range a.Prefixes {
			m.Subnets = append(m.Subnets, p.Masked())
		}
		if a.Router.IsValid() {
			m.Routers = append(m.Routers, a.Router)
		}
	}
	return errors.Join(err, unlisted)
}

func describeNode(ctx context.Context, path string, m *report.Machine) error {
	c, err := config.Load(path)
	if err == nil {
		m.Name, m.Address = c.NodeName, c.NodeAddress
	} else if _, missing := os.Stat(path); errors.Is(missing, fs.ErrNotExist) {
		c = config.Salvage(path) // the defaults
	} else {
		return err
	}
	m.PeerPort, m.MapperPort, m.ConsolePort, m.Watchdog = c.NodePort, c.EPMPort, c.HTTPPort, c.Watchdog != ""
	m.GossipPort, m.RPCPort = c.Network().GossipPort, c.RPCPort
	if !node.HasDatabase(c) {
		files, _ := os.ReadDir(c.DatabaseDir()) // it may not exist
		m.Joining = len(files) > 0
		return nil
	}
	if m.Name == "" {
		return err
	}
	if m.ClusterID, err = clusdb.MemberOf(c.DatabaseDir()); err != nil {
		return fmt.Errorf("%s holds a database of an unknown cluster: %w; remove that directory if no cluster needs it", c.DatabaseDir(), err)
	}
	forming, _ := os.ReadFile(path + report.FormingSuffix) // usually there is none
	m.Forming = strings.TrimSpace(string(forming))
	var s status.Node
	if down := node.Call(ctx, c, http.MethodGet, "/status", nil, &s); down == nil {
		m.Cluster, m.Active = s.Cluster, status.IsActive(s.Status)
		for i := range s.Copies {
			m.Members = append(m.Members, report.Member{Name: s.Copies[i].Name, Addresses: s.Copies[i].Addresses})
		}
	}
	if m.Active {
		_ = node.Call(ctx, c, http.MethodGet, "/pending-votes", nil, &m.PendingVotes) // a process of an earlier release does not tell
	}
	return nil
}
