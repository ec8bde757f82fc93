package config

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/internal/testkit/testnode"
)

func TestConfigDefaults(t *testing.T) {
	c, err := Parse("x.yaml", []byte(testnode.MinimalConfig))
	if err != nil {
		t.Fatal(err)
	}
	if c.Dir != "/var/lib/clusd" || c.NodeName != "N1" || c.NodeAddress != netip.MustParseAddr("127.0.0.1") ||
		c.RPCPort != 3346 || c.EPMPort != 135 || c.gossipPort != 3343 || c.LogFormat != "auto" || c.LogLevel != zerolog.InfoLevel || len(c.LogLevels) != 0 ||
		c.Version2 || c.ResourceDirs.Plugin != "/usr/lib/clusd/types" {
		t.Errorf("got %+v", c)
	}
}

// The example file must be valid and mention every key.
func TestConfigExample(t *testing.T) {
	c, err := Load("../../../../docs/clusd.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeName != "NODE1" || c.EPMPort != 135 {
		t.Errorf("got %+v", c)
	}
	example, manual := testnode.ReadFile(t, "../../../../docs/clusd.yaml"), testnode.ReadFile(t, "../../../../docs/reference/configuration.md")
	for _, k := range allKeys() {
		last := k.name[strings.LastIndexByte(k.name, '.')+1:]
		if !strings.Contains(example, last) {
			t.Errorf("docs/clusd.yaml does not mention %s", k.name)
		}
		name := k.name
		if strings.HasPrefix(name, "log.levels.") {
			name = "log.levels.SUBSYSTEM"
		}
		if !strings.Contains(manual, "| `"+name+"` |") {
			t.Errorf("docs/reference/configuration.md has no row for %s", k.name)
		}
	}
}

// The length of a label counts characters, not bytes.
func TestConfigAdapterLabel(t *testing.T) {
	label := strings.Repeat("ü", 61) + "-1"
	if c, err := Parse("x.yaml", []byte(testnode.MinimalConfig+"  adapter_label: "+label+"\n")); err != nil || c.Network().Label() != label {
		t.Errorf("got %+v, %v", c, err)
	}
}

// Windows editors write a byte order mark and CRLF.
func TestConfigOfWindows(t *testing.T) {
	if c, err := Parse("x.yaml", []byte("\ufeff"+strings.ReplaceAll(testnode.MinimalConfig, "\n", "\r\n"))); err != nil || c.NodeName != "N1" {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestConfigSpellings(t *testing.T) {
	c, err := Parse("x.yaml", []byte("%YAML 1.2\n---\n"+testnode.MinimalConfig+
		"dir: /Srv\nrpc: {version2: TRUE, port: 0100}\nlog: {level: WARN}\nauth: {domain_controllers: [dc1, dc2]}\nmetrics:\n  # listen: off\n---\n"))
	if err != nil || c.Dir != "/Srv" || !c.Version2 || c.RPCPort != 100 || c.LogLevel != zerolog.WarnLevel || len(c.Controllers) != 2 || c.MetricsListen.Port() != 3345 {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestConfigUDPNetworks(t *testing.T) {
	for text, want := range map[string]int{"": 0, "windows: {udp_networks: [192.0.2.9/24, 198.51.100.7, 2001:db8::/64]}\n": 3} {
		c, err := Parse("x.yaml", []byte(testnode.MinimalConfig+"rpc: {version2: true}\n"+text))
		if err != nil || len(c.UDPNetworks) != want || want > 0 && c.UDPNetworks[0].String()+" "+c.UDPNetworks[1].String() != "192.0.2.0/24 198.51.100.7/32" {
			t.Errorf("%q: got %+v, %v", text, c, err)
		}
	}
}

func TestConfigMistakes(t *testing.T) {
	tests := []struct{ name, text, want string }{
		{"unknown key", testnode.MinimalConfig + "rcp:\n  port: 1\n", `x.yaml:4: rcp: unknown key; allowed keys: dir, node, resources, fence, rpc, log, auth, metrics`},
		{"unknown nested key", testnode.MinimalConfig + "rpc:\n  prot: 1\n", `x.yaml:5: rpc.prot: unknown key; allowed keys: port, endpoint_mapper_port`},
		{"unknown level", testnode.MinimalConfig + "log:\n  levels:\n    raft: info\n", `x.yaml:6: log.levels.raft: unknown key; allowed keys: audit, clusdb, detect, failover, msrpc, opnums, resmon`},
		{"key of a table given a value", testnode.MinimalConfig + "rpc: 5\n", `x.yaml:4: rpc: not a mapping; allowed keys: port, endpoint_mapper_port`},
		{"nested key of a table given a value", testnode.MinimalConfig + "log:\n  levels: debug\n", `x.yaml:5: log.levels: not a mapping; allowed keys: audit, clusdb, detect, failover, msrpc, opnums, resmon`},
		{"table for a value", "node:\n  name: {a: b}\n  address: 127.0.0.1\n", `x.yaml:2: node.name: not a plain value; allowed: ` + AllowedName},
		{"list for a value", testnode.MinimalConfig + "dir: [/a]\n", `x.yaml:4: dir: not a plain value; allowed: an absolute path`},
		{"no value", testnode.MinimalConfig + "dir:\n", `x.yaml:4: dir: "" is not allowed; allowed: an absolute path`},
		{"relative dir", testnode.MinimalConfig + "dir: state\n", `x.yaml:4: dir: "state" is not allowed; allowed: an absolute path`},
		{"bad name", "node:\n  name: node_1\n  address: 127.0.0.1\n", `x.yaml:2: node.name: "node_1" is not allowed; allowed: ` + AllowedName},
		{"long name", "node:\n  name: a234567890123456\n  address: 127.0.0.1\n", `x.yaml:2: node.name: "a234567890123456" is not allowed; allowed: ` + AllowedName},
		{"name of digits", "node:\n  name: 17\n  address: 127.0.0.1\n", `x.yaml:2: node.name: "17" is not allowed; allowed: ` + AllowedName},
		{"missing", "node:\n  name: n1\n", `x.yaml: node.address: missing; allowed: an IPv4 address of this machine`},
		{"host name as address", "node:\n  name: n1\n  address: localhost\n", `x.yaml:3: node.address: "localhost" is not allowed; allowed: an IPv4 address of this machine`},
		{"any address", "node:\n  name: n1\n  address: 0.0.0.0\n", `x.yaml:3: node.address: "0.0.0.0" is not allowed; allowed: an IPv4 address of this machine`},
		{"adapter label", testnode.MinimalConfig + "  adapter_label: LAN_1\n", `x.yaml:4: node.adapter_label: "LAN_1" is not allowed; allowed: up to 63 letters, digits, spaces and hyphens`},
		{"long adapter label", testnode.MinimalConfig + "  adapter_label: " + strings.Repeat("ü", 64) + "\n", `x.yaml:4: node.adapter_label: "üü`},
		{"port of another key", testnode.MinimalConfig + "metrics:\n  listen: 0.0.0.0:3346\n", `x.yaml: metrics.listen: port 3346 is already used by rpc.port`},
		{"port too big", testnode.MinimalConfig + "rpc:\n  port: 70000\n", `x.yaml:5: rpc.port: "70000" is not allowed; allowed: 0 (any free port) to 65535`},
		{"negative port", testnode.MinimalConfig + "rpc:\n  endpoint_mapper_port: -1\n", `x.yaml:5: rpc.endpoint_mapper_port: "-1" is not allowed; allowed: 0 (any free port) to 65535`},
		{"log format", testnode.MinimalConfig + "log:\n  format: xml\n", `x.yaml:5: log.format: "xml" is not allowed; allowed: auto (console on a terminal, json otherwise), console, json`},
		{"log level", testnode.MinimalConfig + "log:\n  level: loud\n", `x.yaml:5: log.level: "loud" is not allowed; allowed: trace, debug, info, warn, error, off`},
		{"level of a subsystem", testnode.MinimalConfig + "log:\n  levels:\n    msrpc: 3\n", `x.yaml:6: log.levels.msrpc: "3" is not allowed; allowed: trace, debug, info, warn, error, off`},
		{"one port for two", testnode.MinimalConfig + "rpc:\n  port: 3344\n", `x.yaml: rpc.port: port 3344 is already used by node.port`},
		{"UDP without version 2", testnode.MinimalConfig + "windows:\n  udp_networks: 192.0.2.0/24\n", `x.yaml: windows.udp_networks: needs rpc.version2: true`},
		{"bad network", testnode.MinimalConfig + "windows:\n  udp_networks: [192.0.2.0/33]\n", `x.yaml:5: windows.udp_networks: "192.0.2.0/33" is not allowed; allowed: a network`},
		{"two documents", testnode.MinimalConfig + "---\ndir: /a\n", `x.yaml:5: a second document; allowed: one`},
		{"a list", "- 1\n", `x.yaml:1: the file: not a mapping; allowed keys: dir, node, resources, fence, rpc, log, auth, metrics`},
		{"syntax", testnode.MinimalConfig + "rpc: [\n", `x.yaml:4: `},
		{"key given twice", testnode.MinimalConfig + "dir: /a\ndir: /b\n", `x.yaml:5: this key is already defined in line 4`},
		{"key given with dots too", testnode.MinimalConfig + "node.name: n2\n", `x.yaml:4: node.name: this key is already defined`},
		{"document after an empty one", testnode.MinimalConfig + "---\n---\ndir: /a\n", `x.yaml:6: a second document; allowed: one`},
		{"comments with CRLF", "# 1\r\n# 2\r\n# 3\r\ndir: a\r\n", `x.yaml:4: dir: "a" is not allowed`},
		{"Windows-1252", testnode.MinimalConfig + "dir: /B\xfcro\n", `x.yaml:4: unsupported encoding`},
		{"deep nesting", "dir: " + strings.Repeat("[", 100_000), `x.yaml:1: lists and mappings are nested deeper`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Parse("x.yaml", []byte(tt.text))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got  %v\nwant %s", err, tt.want)
			}
		})
	}
}

// All errors in a file are reported together.
func TestConfigAllMistakes(t *testing.T) {
	_, err := Parse("x.yaml", []byte("dir: a\nfoo: b\n"))
	if err == nil {
		t.Fatal("no error")
	}
	if got := len(strings.Split(err.Error(), "\n")); got != 4 {
		t.Errorf("%d lines, want 4:\n%v", got, err)
	}
}

func FuzzConfig(f *testing.F) {
	f.Add([]byte(testnode.MinimalConfig))
	f.Add([]byte("a: &x {b: *x}\n? c\n: |\n  d\n<<: *x\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if c, err := Parse("x.yaml", text); err == nil && (c.NodeName == "" || !c.NodeAddress.IsValid()) {
			t.Errorf("accepted without a required key: %+v", c)
		}
	})
}

// The state directory is recovered from an invalid configuration, so that sweep can stop leftover
// resources.
func TestSalvage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clusd.yaml")
	initial := Salvage(path).Dir
	for text, dir := range map[string]string{
		"dir: /srv/a # a disk\nnode: {name: N, address: 127.0.0.1}\nnonsense: 1\n": "/srv/a",
		"# B\xfcro\ndir: /srv/b\n": "/srv/b",
		"nonsense: 1\n":            initial,
		"dir: [\nnonsense: 1":      initial,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); err == nil {
			t.Errorf("%q is accepted", text)
		}
		if got := Salvage(path).Dir; got != dir || got == "" {
			t.Errorf("%q: the state is in %q, not in %q", text, got, dir)
		}
	}
	if err := os.WriteFile(path, []byte("fence: {self: reboot}\nresources: {types_dir: /opt/t}\nnonsense: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c := Salvage(path); c.SelfFence == "" || c.ResourceDirs.Plugin != "/opt/t" {
		t.Errorf("got fence.self %q and resources.types_dir %q", c.SelfFence, c.ResourceDirs.Plugin)
	}
}

func TestBackupKeys(t *testing.T) {
	parse := func(section string) (*Config, error) {
		return Parse("x.yaml", []byte(testnode.MinimalConfig+"backup: {"+section+"}\n"))
	}
	if c, err := parse(""); err != nil || c.BackupEvery.Hours() != 24 || c.BackupKeep != 14 || c.ScheduledDir() != "/var/lib/clusd/backup/scheduled" {
		t.Errorf("defaults: %+v, %v", c, err)
	}
	if c, err := parse("every: OFF, dir: /var/lib/clusd/dbs/"); err != nil || c.BackupEvery != 0 || c.ScheduledDir() != "/var/lib/clusd/dbs" {
		t.Errorf("got %+v, %v", c, err)
	}
	if c, err := parse("every: 2d"); err != nil || c.BackupEvery.Hours() != 48 {
		t.Errorf("got %+v, %v", c, err)
	}
	for _, wrong := range []string{"every: 0", "every: -1h", "every: daily", "keep: 0", "keep: x", "dir: here", "dir: /var/lib/clusd/db", "dir: /var/lib/clusd/x/../db/b"} {
		name, _, _ := strings.Cut(wrong, ":")
		if _, err := parse(wrong); err == nil || !strings.Contains(err.Error(), "backup."+name+": ") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}
