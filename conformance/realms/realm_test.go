//go:build system || long

package realms

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/internal/testkit/need"
)

// The names and addresses inside a namespace. Alias is another name of the node.
const (
	realmName   = "CORP.EXAMPLE"
	nodeHost    = "node1.corp.example"
	clusterHost = "clus1.corp.example"
	aliasHost   = "alias.corp.example"
	localUser   = "admin"
	password    = "Us3r.pass1"
	kdcAddr     = "127.0.0.2"
	nodeAddr    = "127.0.0.3"

	limit = 8 * time.Minute // timeout for every wait
)

// world is a namespace with a KDC and a node.
type world struct {
	t      *testing.T
	ns     string
	dir    string
	config string // of the node
	addr   string // of the node
	node   *exec.Cmd
	dc     *exec.Cmd // the domain controller of Samba
}

func newWorld(t *testing.T, name string) *world {
	t.Helper()
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip", "krb5kdc", "kinit", "samba-tool")
	w := &world{t: t, ns: fmt.Sprintf("clusd-%s-%d", name, os.Getpid()), dir: t.TempDir(), addr: nodeAddr}
	etc := filepath.Join("/etc/netns", w.ns)
	t.Cleanup(func() {
		_ = exec.Command("ip", "netns", "del", w.ns).Run()
		_ = os.RemoveAll(etc)
	})
	for _, args := range [][]string{{"ip", "netns", "add", w.ns}, {"ip", "-n", w.ns, "link", "set", "lo", "up"}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	if err := os.MkdirAll(etc, 0o755); err != nil {
		t.Fatal(err)
	}
	for file, text := range map[string]string{ // ip netns exec shows them as those of /etc
		"hosts": fmt.Sprintf("127.0.0.1 localhost\n%s dc.corp.example dc\n%[2]s %[3]s node1\n%[2]s %[4]s clus1\n%[2]s %[5]s alias\n",
			kdcAddr, nodeAddr, nodeHost, clusterHost, aliasHost),
		"resolv.conf": "nameserver " + kdcAddr + "\n",
		"krb5.conf": fmt.Sprintf(`[libdefaults]
	default_realm = %[1]s
	dns_lookup_kdc = false
	dns_lookup_realm = false
	rdns = false
	dns_canonicalize_hostname = false
	allow_weak_crypto = true
[realms]
	%[1]s = {
		kdc = %[2]s
	}
[domain_realm]
	.corp.example = %[1]s
`, realmName, kdcAddr),
	} {
		if err := os.WriteFile(filepath.Join(etc, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text := fmt.Sprintf("[global]\nrealm = %s\nworkgroup = CORP\n", realmName)
	for _, kind := range []string{"lock directory", "state directory", "cache directory", "private dir"} {
		text += kind + " = " + w.dir + "\n"
	}
	w.write("client.conf", text, 0o644)
	return w
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) write(name, text string, mode os.FileMode) {
	w.t.Helper()
	if err := os.WriteFile(w.path(name), []byte(text), mode); err != nil {
		w.t.Fatal(err)
	}
}

// command prepares a command that runs in the namespace and uses its host names.
func (w *world) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", w.ns}, args...)...)
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "HOME="+w.dir, "TDB_NO_FSYNC=1")
	return cmd
}

// try runs a program with some input.
func (w *world) try(input string, args ...string) (string, error) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	cmd := w.command(ctx, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		w.t.Fatalf("%v did not end in %s:\n%s", args, limit, out)
	}
	return string(out), err
}

// must is like try, but fails the test on error.
func (w *world) must(input string, args ...string) string {
	w.t.Helper()
	out, err := w.try(input, args...)
	if err != nil {
		w.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return out
}

// background starts a process, and kills it and its children when the test ends.
func (w *world) background(log string, env []string, args ...string) *exec.Cmd {
	w.t.Helper()
	out, err := os.Create(w.path(log))
	if err != nil {
		w.t.Fatal(err)
	}
	cmd := w.command(context.Background(), args...)
	cmd.Env = append(cmd.Env, env...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		kill := time.AfterFunc(20*time.Second, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
		_ = cmd.Wait()
		kill.Stop()
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // leftover children
		_ = out.Close()
		if w.t.Failed() {
			w.t.Logf("--- %s\n%s", log, w.tail(log))
		}
	})
	return cmd
}

func (w *world) tail(log string) string {
	text, _ := os.ReadFile(w.path(log))
	return string(text[max(0, len(text)-6000):])
}

// until calls try until it returns nil.
func (w *world) until(try func() error) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			w.t.Fatal(err)
		case <-tick.C:
		}
	}
}

// listening waits for a TCP port inside the namespace.
func (w *world) listening(addr, port string) {
	w.t.Helper()
	w.until(func() error {
		if out, err := w.try("", "bash", "-c", "exec 3<>/dev/tcp/"+addr+"/"+port); err != nil {
			return fmt.Errorf("%s is not open: %s", net.JoinHostPort(addr, port), out)
		}
		return nil
	})
}

// program returns the path of clusd or clusctl. It looks in the directory of CLUSD_BIN first, and
// otherwise builds the binary.
func (w *world) program(name string) string {
	w.t.Helper()
	if bin := os.Getenv("CLUSD_BIN"); bin != "" {
		path := filepath.Join(filepath.Dir(bin), name)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	path := w.path(name)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	build := exec.Command("go", "build", "-o", path, "clusd/cmd/"+name)
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as make build
	if out, err := build.CombinedOutput(); err != nil {
		w.t.Fatalf("build %s: %v\n%s", name, err, out)
	}
	return path
}

const (
	keytabName = "node.keytab"
	allKeys    = "all.keytab" // as exported
)

// configure writes the configuration of a node. more holds additional lines.
func (w *world) configure(name, more string) {
	w.t.Helper()
	w.config = w.path("clusd.yaml")
	w.write("clusd.yaml", fmt.Sprintf("dir: %q\nnode: {name: %s, address: %s}\nlog: {format: json}\nauth:\n  keytab: %q\n%s",
		w.path("node"), name, w.addr, w.path(keytabName), more), 0o600)
}

// startNode forms and starts a single-node cluster. more holds additional configuration lines.
func (w *world) startNode(more string) {
	w.t.Helper()
	w.configure("NODE1", more)
	clusd := w.program("clusd")
	w.must("", clusd, "form", "--config", w.config, "--name", "CLUS1", "--timing", "fast")
	w.must(password+"\n", clusd, "user", "add", "--config", w.config, localUser)
	w.runNode(clusd)
}

// runNode starts the configured node and waits until it serves.
func (w *world) runNode(clusd string) {
	w.t.Helper()
	w.node = w.background("node.log", nil, clusd, "run", "--config", w.config)
	w.until(func() error {
		out, err := w.try("", clusd, "status", "--config", w.config)
		if err == nil && !strings.Contains(out, " up ") {
			err = errors.New(out)
		}
		return err
	})
	w.logged(`"message":"serving"`)
}

// logged waits until the node has logged a text.
func (w *world) logged(want string) {
	w.t.Helper()
	w.until(func() error {
		text, err := os.ReadFile(w.path("node.log"))
		if err == nil && !bytes.Contains(text, []byte(want)) {
			err = fmt.Errorf("the node has not logged %q", want)
		}
		return err
	})
}

// login gets a ticket for a user from the KDC and returns the path of its cache.
func (w *world) login(user, secret string) (cache string, err error) {
	w.t.Helper()
	cache = w.path("cc." + user)
	out, err := w.try(secret+"\n", "kinit", "-c", cache, user+"@"+realmName)
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return cache, err
}

// rpcclient runs a command with the tickets of a cache.
func (w *world) rpcclient(cache, host, options, command string, before ...string) (string, error) {
	w.t.Helper()
	before = append([]string{"env", "KRB5CCNAME=" + cache}, before...) // rpcclient reads this despite its option
	return w.try("", append(before, "rpcclient", "--configfile="+w.path("client.conf"), "ncacn_ip_tcp:"+host+"["+options+"]",
		"--use-krb5-ccache="+cache, "--use-kerberos=required", "-c", command)...)
}

// torture runs tests of smbtorture's ClusAPI suite with the tickets of a cache, and reports whether
// all succeeded.
func (w *world) torture(cache, host, options string, tests ...string) (out string, ok bool) {
	w.t.Helper()
	args := []string{
		"smbtorture", "--configfile=" + w.path("client.conf"), "ncacn_ip_tcp:" + host + "[" + options + "]",
		"--use-krb5-ccache=" + cache, "--use-kerberos=required",
	}
	for _, test := range tests {
		args = append(args, "rpc.clusapi."+test)
	}
	out, err := w.try("", args...)
	return out, err == nil && strings.Count(out, "\nsuccess: ") == len(tests)
}

// onlyKeys gives the node a keytab with some of the encryption types that the realm has exported.
func (w *world) onlyKeys(etypes ...byte) {
	w.t.Helper()
	data, err := os.ReadFile(w.path(allKeys))
	if err != nil {
		w.t.Fatal(err)
	}
	w.replaceKeytab(keysOf(data, etypes...))
}

// keysOf returns the keytab entries that have the given encryption types.
func keysOf(data []byte, etypes ...byte) []byte {
	out := bytes.Clone(data[:2])
	for rest := data[2:]; len(rest) >= 4; {
		n := 4 + int(binary.BigEndian.Uint32(rest))
		entry := rest[:n]
		rest = rest[n:]
		at := 4
		parts := int(binary.BigEndian.Uint16(entry[at:]))
		at += 2
		for range parts + 1 {
			at += 2 + int(binary.BigEndian.Uint16(entry[at:]))
		}
		if bytes.IndexByte(etypes, entry[at+10]) >= 0 { // after name type, time, version
			out = append(out, entry...)
		}
	}
	return out
}

// replaceKeytab replaces the node's keytab atomically.
func (w *world) replaceKeytab(data []byte) {
	w.t.Helper()
	w.write("new.keytab", string(data), 0o600)
	if err := os.Rename(w.path("new.keytab"), w.path(keytabName)); err != nil {
		w.t.Fatal(err)
	}
}
