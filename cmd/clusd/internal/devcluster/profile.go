package devcluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/api/reason"
	"clusd/internal/text/yamltext"
)

// profileMarker is the first line of a profile that clusd dev has written, and may replace and
// remove.
const profileMarker = "# made by clusd dev\n"

// profile returns the path of the cluster's own clusctl profile.
func (d *Cluster) profile() string { return filepath.Join(d.Dir, "clusctl.yaml") }

// renewProfiles writes the profiles with the nodes' current ports, and sets forgetProfile.
func (d *Cluster) renewProfiles(addr netip.Addr) error {
	forget, err := d.writeProfiles(addr)
	if err == nil {
		d.forgetProfile = forget
	}
	return err
}

// writeProfiles writes a clusctl profile into the cluster's directory. On DefaultAddress it also
// writes the user's default profile, unless one exists that clusd dev did not write. forget removes
// the default profile again.
func (d *Cluster) writeProfiles(addr netip.Addr) (forget func(), err error) {
	p := struct {
		Hosts    []string `json:"hosts"`
		User     string   `json:"user"`
		Password string   `json:"password"`
	}{User: d.User, Password: d.Password}
	for i, r := range d.ready {
		host := d.nodeAddress(addr, i).String()
		if r[node.NotifyEPM] != "135" {
			host = net.JoinHostPort(host, r[node.NotifyEPM])
		}
		p.Hosts = append(p.Hosts, host)
	}
	text, err := yamltext.Marshal(p)
	if err != nil {
		return nil, err
	}
	text = append([]byte(profileMarker), text...)
	if err = os.WriteFile(d.profile(), text, 0o600); err != nil {
		return nil, exit.Errorf(exit.Access, "write a profile for clusctl: %w", err)
	}
	forget = func() {}
	dir, err := os.UserConfigDir()
	if err != nil || d.Addr != DefaultAddress {
		return forget, nil
	}
	own := filepath.Join(dir, "clusd", "clusctl.yaml")
	if old, err := os.ReadFile(own); !errors.Is(err, fs.ErrNotExist) && !bytes.HasPrefix(old, []byte(profileMarker)) {
		return forget, nil
	}
	if errors.Join(os.MkdirAll(filepath.Dir(own), 0o700), os.WriteFile(own, text, 0o600)) != nil {
		return forget, nil // the default profile is optional
	}
	return func() {
		if now, err := os.ReadFile(own); err == nil && bytes.Equal(now, text) {
			_ = os.Remove(own)
		}
	}, nil
}

// clusctlExample returns two indented commands. The first keeps clusctl from using another cluster
// that the user has logged in to.
func (d *Cluster) clusctlExample() string {
	return fmt.Sprintf("  export CLUSCTL_LOGIN= CLUSCTL_HOST= CLUSCTL_USER= CLUSCTL_PASSWORD= CLUSCTL_PROFILE=%s\n  %s status",
		reason.ShellQuote(d.profile()), reason.ShellQuote(programPath("clusctl")))
}

// programPath returns the path of a program next to this binary, or its name if there is none.
func programPath(name string) string {
	self, err := os.Executable()
	if err != nil {
		return name
	}
	path := filepath.Join(filepath.Dir(self), name)
	if _, err := os.Stat(path); err != nil {
		return name
	}
	if here, err := os.Getwd(); err == nil {
		if short, ok := strings.CutPrefix(path, here+"/"); ok && strings.Contains(short, "/") {
			return short
		}
	}
	return path
}
