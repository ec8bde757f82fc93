package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"clusd/msrpc/auth"
	"clusd/resmon"
	"clusd/resmon/types/all"
)

// config is what one node must know before it can open its database; all
// else is kept in the cluster database. configKeys has its keys in the file.
type config struct {
	dir          string
	nodeName     string
	nodeAddress  netip.Addr
	nodePort     uint16 // for other nodes
	gossipPort   uint16
	adapterLabel string // of this node's interfaces; "": the names of the adapters
	rpcPort      uint16 // 0: any free port
	epmPort      uint16 // 0: any free port
	policy       string // auth.policy
	keytab       string
	principals   []auth.PrincipalSID
	groups       []auth.LocalGroup
	domain       string   // auth.domain; "": NTLM with local accounts only
	machine      string   // auth.machine_account, without its $; "": the node's name
	controllers  []string // empty: those that DNS names
	version2     bool     // offer version 2 of ClusAPI too
	folders      all.Folders
	watchdog     string // device; "": none
	selfFence    resmon.FenceAction
	suspendLimit time.Duration // negative: resources are not suspended
	metrics      metricsConfig
	logFormat    string
	logLevel     zerolog.Level
	logLevels    map[string]zerolog.Level // by subsystem
}

func (c *config) usersFile() string   { return filepath.Join(c.dir, "users.json") }
func (c *config) databaseDir() string { return filepath.Join(c.dir, "db") }
func (c *config) backupDir() string   { return filepath.Join(c.dir, "backup") }
func (c *config) pidFile() string     { return filepath.Join(c.dir, "clusd.pid") }

// subsystems are the parts of clusd whose log level can be set alone.
var subsystems = []string{"audit", "clusdb", "detect", "failover", "msrpc", "opnums", "resmon"}

// configKey is one key of the configuration file.
type configKey struct {
	name    string // dotted path of the key
	initial string // its value when the file leaves it out
	must    bool   // it may not be left out
	allowed string // what it may be, in words
	set     func(c *config, value string) bool
}

// configKeys lists every key that the configuration file may have.
func configKeys() []configKey {
	keys := []configKey{
		{"dir", "/var/lib/clusd", false, "an absolute path", func(c *config, v string) bool {
			c.dir = filepath.Clean(v)
			return filepath.IsAbs(v)
		}},
		{"node.name", "", true, allowedName, func(c *config, v string) bool {
			c.nodeName = strings.ToUpper(v)
			return validName(v)
		}},
		{"node.address", "", true, "an IPv4 address of this machine", func(c *config, v string) bool {
			var err error
			c.nodeAddress, err = netip.ParseAddr(v)
			return err == nil && c.nodeAddress.Is4() && !c.nodeAddress.IsUnspecified()
		}},
		{"node.port", "3344", false, "1 to 65535", func(c *config, v string) bool {
			return setPort(&c.nodePort, v) && c.nodePort != 0
		}},
		{"node.gossip_port", "3343", false, "1 to 65535", func(c *config, v string) bool {
			return setPort(&c.gossipPort, v) && c.gossipPort != 0
		}},
		{"node.adapter_label", "", false, "up to 63 letters, digits, blanks and hyphens", func(c *config, v string) bool {
			c.adapterLabel = v
			return utf8.RuneCountInString(v) < 64 && !strings.ContainsFunc(v, func(r rune) bool {
				return r != ' ' && r != '-' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
			})
		}},
		{"resources.ocf_dir", all.Standard().OCF, false, allowedFolder, func(c *config, v string) bool {
			c.folders.OCF = v
			return v == "" || filepath.IsAbs(v)
		}},
		{"resources.types_dir", all.Standard().Plugin, false, allowedFolder, func(c *config, v string) bool {
			c.folders.Plugin = v
			return v == "" || filepath.IsAbs(v)
		}},
		{"fence.watchdog", "", false, "an absolute path of a watchdog device, or nothing", func(c *config, v string) bool {
			c.watchdog = v
			return v == "" || filepath.IsAbs(v)
		}},
		{"fence.self", "none", false, "none, reboot", func(c *config, v string) bool {
			if c.selfFence = resmon.FenceNone; v == string(resmon.FenceReboot) {
				c.selfFence = resmon.FenceReboot
			}
			return v == "none" || v == string(resmon.FenceReboot)
		}},
		{"fence.suspend_limit", "60s", false, "0 (never suspend) or a time up to 1h, such as 90s", func(c *config, v string) bool {
			limit, err := time.ParseDuration(v)
			c.suspendLimit = cmp.Or(limit, -1)
			return err == nil && limit >= 0 && limit <= time.Hour
		}},
		{"rpc.port", "3346", false, allowedPort, func(c *config, v string) bool {
			return setPort(&c.rpcPort, v)
		}},
		{"rpc.endpoint_mapper_port", "135", false, allowedPort, func(c *config, v string) bool {
			return setPort(&c.epmPort, v)
		}},
		{"rpc.version2", "false", false, "true, false", func(c *config, v string) bool {
			c.version2 = v == "true"
			return c.version2 || v == "false"
		}},
		{
			"log.format", "auto", false, "auto (console on a terminal, json otherwise), console, json",
			func(c *config, v string) bool {
				c.logFormat = v
				return slices.Contains([]string{"auto", "console", "json"}, v)
			},
		},
		{"log.level", "info", false, allowedLevel, func(c *config, v string) bool {
			return setLevel(&c.logLevel, v)
		}},
	}
	keys = append(keys, authKeys()...)
	keys = append(keys, metricsKeys()...)
	for _, s := range subsystems {
		keys = append(keys, configKey{"log.levels." + s, "", false, allowedLevel, func(c *config, v string) bool {
			level := zerolog.NoLevel
			ok := v == "" || setLevel(&level, v)
			if level != zerolog.NoLevel {
				c.logLevels[s] = level
			}
			return ok
		}})
	}
	return keys
}

const (
	allowedName   = "1 to 15 letters, digits and hyphens, neither starting nor ending with a hyphen, not digits only"
	allowedFolder = "an absolute path, or nothing: no folder is looked at"
	allowedPort   = "0 (any free port) to 65535"
	allowedLevel  = "trace, debug, info, warn, error, off"
)

// validName tells whether s can name a node or a cluster: a DNS label that is
// also a NetBIOS name, as Windows' clients expect.
func validName(s string) bool {
	if s == "" || len(s) > 15 || s[0] == '-' || s[len(s)-1] == '-' {
		return false
	}
	letters := false
	for _, r := range s {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r == '-':
			letters = true
		case r < '0' || r > '9':
			return false
		}
	}
	return letters
}

func setPort(port *uint16, v string) bool {
	n, err := strconv.ParseUint(v, 10, 16)
	*port = uint16(n)
	return err == nil
}

func setLevel(level *zerolog.Level, v string) bool {
	if v == "off" {
		*level = zerolog.Disabled
		return true
	}
	if !slices.Contains([]string{"trace", "debug", "info", "warn", "error"}, v) {
		return false
	}
	var err error
	*level, err = zerolog.ParseLevel(v)
	return err == nil
}

// loadConfig reads a configuration file. Its error has a line for each
// mistake, with file, line, key and what is allowed.
func loadConfig(path string) (*config, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fail(exitConfig, "%s: no such file: clusd form and clusd join write it, with --node and --addr; "+
			"for a node that has its database write one line: node: {name: NODE, address: ADDRESS}", path)
	}
	if err != nil {
		return nil, fail(exitConfig, "read configuration: %w", err)
	}
	c, err := parseConfig(path, text)
	if err != nil {
		return nil, fail(exitConfig, "%w", err)
	}
	return c, nil
}

// nodeFlags adds --node and --addr to flags.
func nodeFlags(flags *pflag.FlagSet, node, addr *string) {
	flags.StringVar(node, "node", "", "name of this node, which must be node.name of the configuration")
	flags.StringVar(addr, "addr", "", "address of this node, which must be node.address of the configuration")
}

// enterWith has a node enter a cluster with its configuration, which flags may name too, so that a copied configuration file does no harm.
// Without the file they must; it is made then, and stays if the node has entered.
func enterWith(path, node, addr string, enter func(*config) error) error {
	made := false
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && node != "" && addr != "" {
		text := fmt.Sprintf("node:\n  name: %q\n  address: %q\n", node, addr)
		if _, err := parseConfig(path, []byte(text)); err != nil {
			return fail(exitUsage, "--node, --addr: %w", err)
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			return fail(exitAccess, "write the configuration: %w", err)
		}
		made = true
	}
	c, err := loadConfig(path)
	switch {
	case err != nil:
	case node != "" && !strings.EqualFold(node, c.nodeName):
		err = fail(exitConfig, "--node: %s is not node.name of %s, %s", node, path, c.nodeName)
	case addr != "" && addr != c.nodeAddress.String():
		err = fail(exitConfig, "--addr: %s is not node.address of %s, %s", addr, path, c.nodeAddress)
	default:
		err = enter(c)
	}
	if err != nil && made {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// parseConfig is loadConfig of a text; path is for messages only.
func parseConfig(path string, text []byte) (*config, error) {
	file, err := parser.ParseBytes(bytes.TrimPrefix(text, []byte("\ufeff")), 0) // which Windows' editors put first
	if err != nil {
		if y := yaml.Error(nil); errors.As(err, &y) && y.GetToken() != nil {
			return nil, fmt.Errorf("%s:%d: %s", path, y.GetToken().Position.Line, y.GetMessage())
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	r := configReader{path: path, keys: configKeys(), c: &config{logLevels: map[string]zerolog.Level{}}}
	for _, k := range r.keys {
		if !k.must {
			k.set(r.c, k.initial)
		}
	}
	for i, doc := range file.Docs {
		switch {
		case i > 0 && doc.Body != nil:
			r.mistake(doc.Body, "a second document; allowed: one")
		case doc.Body != nil:
			r.mapping("", doc.Body)
		}
	}
	for _, k := range r.keys {
		if k.must && !slices.Contains(r.seen, k.name) {
			r.errs = append(r.errs, fmt.Errorf("%s: %s: missing; allowed: %s", path, k.name, k.allowed))
		}
	}
	ports := r.c.ports()
	if l := r.c.metrics.listen; slices.Contains(r.seen, "metrics.listen") { // without its initial port a node runs, too
		ports = append(ports, portKey{"metrics.listen", l.Addr(), l.Port()})
	}
	for i, p := range ports {
		same := slices.IndexFunc(ports[:i], func(o portKey) bool {
			return o.port == p.port && (o.addr == p.addr || o.addr.IsUnspecified() || p.addr.IsUnspecified())
		})
		if same >= 0 && p.port != 0 {
			r.errs = append(r.errs, fmt.Errorf("%s: %s: %d is not allowed, %s has it; allowed: a port of its own", path, p.key, p.port, ports[same].key))
		}
	}
	return r.c, errors.Join(r.errs...)
}

// configReader walks the syntax tree of a configuration file.
type configReader struct {
	path string
	keys []configKey
	c    *config
	seen []string // names of keys that were set
	errs []error
}

func (r *configReader) mistake(at ast.Node, format string, args ...any) {
	line := at.GetToken().Position.Line
	r.errs = append(r.errs, fmt.Errorf("%s:%d: %s", r.path, line, fmt.Sprintf(format, args...)))
}

// mapping reads the keys below prefix, which is "" or ends in a dot.
func (r *configReader) mapping(prefix string, node ast.Node) {
	m, ok := node.(ast.MapNode)
	if !ok {
		where := strings.TrimSuffix(prefix, ".")
		if where == "" {
			where = "the file"
		}
		r.mistake(node, "%s: not a mapping; allowed keys: %s", where, r.allowedKeys(prefix))
		return
	}
	for it := m.MapRange(); it.Next(); {
		name := prefix + it.Key().GetToken().Value
		i := slices.IndexFunc(r.keys, func(k configKey) bool { return k.name == name })
		switch {
		case i >= 0:
			r.scalar(r.keys[i], it.Key(), it.Value())
		case r.allowedKeys(name+".") != "":
			r.mapping(name+".", it.Value())
		default:
			r.mistake(it.Key(), "%s: unknown key; allowed keys: %s", name, r.allowedKeys(prefix))
		}
	}
}

func (r *configReader) scalar(k configKey, at, value ast.Node) {
	r.seen = append(r.seen, k.name)
	text := ""
	switch value.(type) {
	case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		text = value.GetToken().Value
	case *ast.NullNode:
	default:
		r.mistake(at, "%s: not a plain value; allowed: %s", k.name, k.allowed)
		return
	}
	if text == "" && !strings.Contains(k.allowed, "or nothing") || !k.set(r.c, text) {
		r.mistake(at, "%s: %q is not allowed; allowed: %s", k.name, text, k.allowed)
	}
}

// allowedKeys lists the names that may follow prefix.
func (r *configReader) allowedKeys(prefix string) string {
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
