package config

import (
	"errors"
	"net/netip"
	"strings"

	"clusd/internal/text/yamltext"
)

// The values of windows.smb.
const (
	SMBAuto = "auto" // on if windows.management is set and smbd is installed
	SMBOn   = "on"
	SMBOff  = "off"
)

// windowsKeys returns the configuration keys for the protocols that Windows' tools use besides
// ClusAPI.
func windowsKeys() []key {
	return []key{
		{"windows.management", "false", false, "true, false", func(c *Config, v string) (ok bool) {
			c.Management, ok = yamltext.Bool(v)
			return ok
		}},
		{"windows.wsman_port", "5985", false, allowedHTTPPort, func(c *Config, v string) bool {
			return setPortOrOff(&c.WSManPort, v)
		}},
		{"windows.wsman_tls_port", "5986", false, allowedHTTPPort, func(c *Config, v string) bool {
			return setPortOrOff(&c.WSManTLSPort, v)
		}},
		{"windows.smb", SMBAuto, false, "auto (with windows.management, if smbd is installed), on, off", func(c *Config, v string) bool {
			on, ok := yamltext.Bool(v)
			switch c.SMB = v; {
			case ok && on:
				c.SMB = SMBOn
			case ok:
				c.SMB = SMBOff
			}
			return ok || c.SMB == SMBAuto
		}},
		{"windows.udp_networks", "", false, "a network such as 192.0.2.0/24 or an address, or a comma-separated list of them", func(c *Config, v string) bool {
			return setList(&c.UDPNetworks, v, parseNetwork)
		}},
		{"windows.smb1", "false", false, "true, false", func(c *Config, v string) (ok bool) {
			c.SMB1, ok = yamltext.Bool(v)
			return ok
		}},
	}
}

// parseNetwork reads a network in CIDR notation, or a single address.
func parseNetwork(s string) (netip.Prefix, error) {
	s = strings.TrimSpace(s)
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr.Unmap().Prefix(addr.Unmap().BitLen())
	}
	network, err := netip.ParsePrefix(s)
	if err == nil && network.Addr().Is4In6() {
		err = errors.New("an IPv4 network in IPv6 notation matches no client")
	}
	return network.Masked(), err
}
