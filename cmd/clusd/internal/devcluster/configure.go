package devcluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/atomicfile"
)

// configure returns the configuration of node i, and writes it to path if necessary. A file from an
// earlier run stays as it is, with any edits, unless it contradicts the flags. In that case it is
// renamed, and the user is told.
func (d *Cluster) configure(path string, i int, addr netip.Addr) (*config.Config, error) {
	text := d.configText(filepath.Dir(path), i, addr)
	c, err := config.Parse(path, []byte(text))
	if err != nil {
		return nil, err
	}
	if _, err = os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		old, invalid := config.Load(path)
		if invalid != nil || d.agrees(old, c) {
			return old, invalid
		}
		if err = os.Rename(path, path+".old"); err != nil {
			return nil, exit.Errorf(exit.Access, "keep the node's configuration: %w", err)
		}
		d.notes = append(d.notes, fmt.Sprintf("%s did not match the flags: it was rewritten, and its old content is in %[1]s.old.", path))
	}
	if err = atomicfile.Write(path, []byte(text), 0o600); err != nil {
		return nil, exit.Errorf(exit.Access, "write the node's configuration: %w", err)
	}
	return c, nil
}

// agrees reports whether an existing configuration has all settings that follow from the flags.
func (d *Cluster) agrees(old, wanted *config.Config) bool {
	types, ocf, fence := old.ResourceDirs.Plugin, old.ResourceDirs.OCF, old.ResourceDirs.Fence
	return old.Dir == wanted.Dir && old.NodeName == wanted.NodeName && old.NodeAddress == wanted.NodeAddress &&
		old.EPMPort == wanted.EPMPort && old.Version2 == wanted.Version2 && (!d.SMB || old.SMB == config.SMBOn) &&
		(!d.Version2 || len(old.UDPNetworks) > 0) &&
		cmp.Or(d.TypesDir, types) == types && cmp.Or(d.OCFDir, ocf) == ocf && cmp.Or(d.FenceDir, fence) == fence
}

// configText returns the clusd.yaml of node i.
func (d *Cluster) configText(dir string, i int, addr netip.Addr) string {
	smb := config.SMBOff
	if d.SMB {
		smb = config.SMBOn
	}
	clients, metrics, udp := "127.0.0.0/8", addr.String(), ""
	if d.offer != nil { // the metrics need no logon, so they stay off the network
		clients, metrics = d.offer.network.Subnet().String(), DefaultAddress
	}
	if d.Version2 {
		udp = clients
	}
	text := fmt.Sprintf(`# made by clusd dev
dir: %q
node:
  name: NODE%d
  address: %s
%srpc:
%s  endpoint_mapper_port: %d
  version2: %t
windows:
  management: true
  smb: %s
  udp_networks: [%s]
http:
  port: %d
metrics:
  listen: %s:%d
log:
  format: console
`, dir, i, addr, d.portLine("port", peerPort)+d.portLine("gossip_port", gossipPort), d.portLine("port", rpcPort),
		d.mapperPort(addr), d.Version2, smb, udp, d.port(consolePort), metrics, d.port(metricsPort))
	if d.offer != nil { // the machine's keytab would admit the users of its domain
		text += "auth:\n  policy: " + config.PolicyLocal + "\n"
	}
	if d.TypesDir != "" || d.OCFDir != "" || d.FenceDir != "" {
		text += "resources:\n"
	}
	if d.TypesDir != "" {
		text += fmt.Sprintf("  types_dir: %q\n", d.TypesDir)
	}
	if d.OCFDir != "" {
		text += fmt.Sprintf("  ocf_dir: %q\n", d.OCFDir)
	}
	if d.FenceDir != "" {
		text += fmt.Sprintf("  fence_dir: %q\n", d.FenceDir)
	}
	return text
}
