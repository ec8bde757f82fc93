// Package config reads and validates clusd.yaml, the configuration file of one node.
package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/api/alert"
	"clusd/internal/cluster/netmon"
	"clusd/internal/host/controlsock"
	"clusd/internal/text/redact"
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
	"clusd/msrpc/auth"
	"clusd/resmon"
	"clusd/resmon/types/all"
)

// Config holds the settings that a node needs before it can open its database. All other settings
// are in the cluster database. allKeys lists the keys of the file.
type Config struct {
	File          string // absolute path of the configuration file
	Dir           string
	NodeName      string
	NodeAddress   netip.Addr
	NodePort      uint16 // for other nodes
	gossipPort    uint16
	adapterLabel  string // "": interfaces are named after their adapters
	RPCPort       uint16 // 0: any free port
	EPMPort       uint16 // 0: any free port
	Policy        string // auth.policy
	Keytab        string
	Principals    []auth.PrincipalSID
	Groups        []auth.LocalGroup
	Domain        string         // auth.domain; "": NTLM with local accounts only
	machine       string         // auth.machine_account, without its $; "": the node's name
	Controllers   []string       // empty: look them up in DNS
	Version2      bool           // offer version 2 of ClusAPI too
	UDPNetworks   []netip.Prefix // clients of version 2 over UDP; empty: UDP is off
	Management    bool           // serve WS-Management, DCOM, WMI and MS-CSVP
	SMB           string         // windows.smb
	SMB1          bool
	ResourceDirs  all.Folders
	Watchdog      string // device; "": none
	SelfFence     resmon.FenceAction
	SuspendLimit  time.Duration  // negative: resources are not suspended
	MetricsListen netip.AddrPort // port 0: metrics are not served
	BackupEvery   time.Duration  // 0: no scheduled backups
	BackupKeep    int
	scheduledDir  string // backup.dir; "": below BackupDir
	LogFormat     string
	LogLevel      zerolog.Level
	LogLevels     map[string]zerolog.Level // by subsystem

	EventWebhook, EventScript string // "": none

	HTTPChannelBinding      bool
	HTTPPort                uint16 // 0: off
	WSManPort, WSManTLSPort uint16 // 0: off
	tlsCertificate, tlsKey  string // see TLSFiles
}

// UsersFile returns the path of the accounts file.
func (c *Config) UsersFile() string { return filepath.Join(c.Dir, "users.json") }

// DatabaseDir returns the directory of the cluster database.
func (c *Config) DatabaseDir() string { return filepath.Join(c.Dir, "db") }

// BackupDir returns the directory for backups that clients request.
func (c *Config) BackupDir() string { return filepath.Join(c.Dir, "backup") }

// PreparedFile returns the path of the archive that backup tools copy.
func (c *Config) PreparedFile() string { return filepath.Join(c.BackupDir(), "current.clusbak") }

// ScheduledDir returns the directory of the scheduled backups.
func (c *Config) ScheduledDir() string {
	return cmp.Or(c.scheduledDir, filepath.Join(c.BackupDir(), "scheduled"))
}

// ReportsDir returns the directory of the logs that clients fetch over SMB.
func (c *Config) ReportsDir() string { return filepath.Join(c.Dir, "reports") }

// RefusalsFile returns the path of the file that counts the requests which clusd does not implement.
func (c *Config) RefusalsFile() string { return filepath.Join(c.Dir, "unsupported.json") }

// PIDFile returns the path of the file with the running node's process ID.
func (c *Config) PIDFile() string { return filepath.Join(c.Dir, "clusd.pid") }

// Load reads a configuration file. The error has one line per problem, with the file, line, key and
// allowed values.
func Load(path string) (*Config, error) {
	text, err := usertext.Load(nil, path, usertext.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, exit.Errorf(exit.Config, "%s: no such file: clusd form and clusd join write it, with --node and --addr; "+
			"for a node that has its database write one line: node: {name: NODE, address: ADDRESS}", path)
	}
	if err != nil {
		return nil, exit.Errorf(exit.Config, "read configuration: %w", err)
	}
	c, err := Parse(path, text)
	if err == nil {
		c.File, err = filepath.Abs(path)
	}
	if err != nil {
		return nil, exit.Errorf(exit.Config, "%w", err)
	}
	return c, nil
}

// Parse is like Load, but reads text. The path is used only in messages.
func Parse(path string, text []byte) (*Config, error) {
	docs, err := yamltext.Parse(dropForeignComments(text))
	if err != nil {
		return nil, usertext.InFile(path, err)
	}
	r := reader{path: path, keys: allKeys(), c: &Config{LogLevels: map[string]zerolog.Level{}}}
	for _, k := range r.keys {
		if !k.required {
			k.set(r.c, k.fallback)
		}
	}
	if len(docs) > 0 {
		r.mapping("", docs[0])
	}
	if len(docs) > 1 {
		r.errorf(docs[1].Line, "a second document; allowed: one")
	}
	for _, k := range r.keys {
		if k.required && !slices.Contains(r.seen, k.name) {
			r.errs = append(r.errs, fmt.Errorf("%s: %s: missing; allowed: %s", path, k.name, k.allowed))
		}
	}
	if db := r.c.DatabaseDir(); strings.HasPrefix(r.c.ScheduledDir()+"/", db+"/") {
		r.errs = append(r.errs, fmt.Errorf("%s: backup.dir: must not be in %s, which clusd replaces", path, db))
	}
	if r.c.tlsKey != "" && r.c.tlsCertificate == "" {
		r.errs = append(r.errs, fmt.Errorf("%s: tls.key: needs tls.certificate", path))
	}
	if len(r.c.UDPNetworks) > 0 && (!r.c.Version2 || r.c.Policy == PolicyKerberos) {
		r.errs = append(r.errs, fmt.Errorf("%s: windows.udp_networks: needs rpc.version2: true, and an auth.policy that allows NTLM", path))
	}
	ports := r.c.Ports()
	// A node runs even if the default metrics port is taken, so only check an explicit one.
	if l := r.c.MetricsListen; slices.Contains(r.seen, "metrics.listen") {
		ports = append(ports, Listener{"metrics.listen", l.Addr(), l.Port()})
	}
	for i, p := range ports {
		same := slices.IndexFunc(ports[:i], func(o Listener) bool {
			return o.Port == p.Port && (o.Addr == p.Addr || o.Addr.IsUnspecified() || p.Addr.IsUnspecified())
		})
		if same >= 0 && p.Port != 0 {
			r.errs = append(r.errs, fmt.Errorf("%s: %s: port %d is already used by %s", path, p.Key, p.Port, ports[same].Key))
		}
	}
	return r.c, errors.Join(r.errs...)
}

// reader walks the syntax tree of a configuration file.
type reader struct {
	path string
	keys []key
	c    *Config
	seen []string // names of keys that were set
	errs []error
}

func (r *reader) errorf(line int, format string, args ...any) {
	r.errs = append(r.errs, usertext.InFile(r.path, usertext.Errorf(line, format, args...)))
}

// mapping reads the keys below prefix, which is "" or ends in a dot. A section may be empty.
func (r *reader) mapping(prefix string, node *yamltext.Node) {
	if node.Kind != yamltext.Mapping && node.Kind != yamltext.Null {
		r.errorf(node.Line, "%s: not a mapping; allowed keys: %s", cmp.Or(strings.TrimSuffix(prefix, "."), "the file"), r.allowedKeys(prefix))
	}
	for _, f := range node.Fields {
		name := prefix + f.Key
		i := slices.IndexFunc(r.keys, func(k key) bool { return k.name == name })
		switch {
		case slices.Contains(r.seen, name): // once in its section and once with dots
			r.errorf(f.Line, "%s: this key is already defined", name)
		case i >= 0:
			r.value(r.keys[i], f)
		case r.allowedKeys(name+".") != "":
			r.mapping(name+".", f.Value)
		default:
			r.errorf(f.Line, "%s: unknown key; allowed keys: %s", usertext.EscapeUnsafe([]byte(name)), r.allowedKeys(prefix))
		}
	}
}

// value sets one key. A key for a comma-separated list also accepts a YAML list. Words such as
// "info" and "false" may have any case.
func (r *reader) value(k key, f yamltext.Field) {
	r.seen = append(r.seen, k.name)
	items, ok := f.Value.Texts()
	if !ok || f.Value.Kind == yamltext.List && !strings.Contains(k.allowed, "comma-separated") {
		r.errorf(f.Line, "%s: not a plain value; allowed: %s", k.name, k.allowed)
		return
	}
	text := strings.Join(items, ",")
	mayBeEmpty := strings.Contains(k.allowed, "or nothing") || k.fallback == "" && !k.required
	if text == "" && !mayBeEmpty || !k.set(r.c, text) && !k.set(r.c, strings.ToLower(text)) {
		if k.name == alert.FileWebhook {
			text = redact.Hidden
		}
		r.errorf(f.Line, "%s: %q is not allowed; allowed: %s", k.name, text, k.allowed)
	}
}

// allowedKeys lists the names that may follow prefix.
func (r *reader) allowedKeys(prefix string) string {
	var names []string
	for _, k := range r.keys {
		if rest, ok := strings.CutPrefix(k.name, prefix); ok {
			if name, _, _ := strings.Cut(rest, "."); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return strings.Join(names, ", ")
}

// Network returns the settings of the network monitor.
func (c *Config) Network() netmon.Config {
	return netmon.Config{
		Address: c.NodeAddress, PeerPort: c.NodePort, GossipPort: c.gossipPort,
		AdapterLabel: c.adapterLabel, Version: buildinfo.Version,
	}
}

// The control socket is how the other commands reach a running node: HTTP and
// JSON on a Unix socket that only the owner of the node's directory can open.

// ControlFile returns the path of the control socket.
func (c *Config) ControlFile() string { return filepath.Join(c.Dir, controlsock.Name) }

// MachineName returns the name of this node's machine account, without the $.
func (c *Config) MachineName() string {
	if c.machine != "" {
		return c.machine
	}
	return c.NodeName
}

// Listener is a port that a node listens on, with the key that sets it.
type Listener struct {
	Key  string
	Addr netip.Addr
	Port uint16 // 0: any
}

// Ports lists the ports that a node must be able to open.
func (c *Config) Ports() []Listener {
	peers := netip.IPv4Unspecified()
	if c.NodeAddress.IsLoopback() {
		peers = c.NodeAddress
	}
	return []Listener{
		{"node.port", peers, c.NodePort},
		{"node.gossip_port", c.NodeAddress, c.gossipPort},
		{"rpc.port", c.NodeAddress, c.RPCPort},
		{"rpc.endpoint_mapper_port", c.NodeAddress, c.EPMPort},
	}
}

// PeerListen returns the address on which this node listens for other nodes.
func (c *Config) PeerListen() string {
	if c.NodeAddress.IsLoopback() {
		return netip.AddrPortFrom(c.NodeAddress, c.NodePort).String()
	}
	return net.JoinHostPort("", strconv.Itoa(int(c.NodePort)))
}

// HandoverFile returns the path of the state that a reload passes to the next process.
func (c *Config) HandoverFile() string { return filepath.Join(c.Dir, "succession.json") }

// Salvage returns the usable parts of an invalid configuration file: at least dir, if a line sets
// it.
func Salvage(path string) *Config {
	const node = "node: {name: NODE, address: 127.0.0.1}\n"
	data, _ := usertext.Load(nil, path, usertext.MaxSettings)
	if c, _ := Parse(path, data); c != nil && filepath.IsAbs(c.Dir) {
		return c
	}
	text, err := usertext.Decode(data)
	if err != nil { // the line with dir may be valid nevertheless
		text = string(data)
	}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "dir:") {
			if c, invalid := Parse(path, []byte(node+line)); invalid == nil {
				return c
			}
		}
	}
	c, err := Parse(path, []byte(node))
	if err != nil {
		panic(err) // the constant is valid
	}
	return c
}
