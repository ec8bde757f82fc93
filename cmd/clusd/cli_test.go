package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// program is the path of the clusd binary, which TestMain builds once for the black-box tests.
var program string

// testVersion is the version that program is built with.
const testVersion = "1.2.3-test"

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

func testMain(m *testing.M) int {
	dir, err := os.MkdirTemp("", "clusd-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	program = filepath.Join(dir, "clusd")
	build := exec.Command("go", "build", "-ldflags", "-s -w -X main.version="+testVersion, "-o", program, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as make does
	if out, err := build.CombinedOutput(); err != nil {
		panic(fmt.Sprintf("build clusd: %v\n%s", err, out))
	}
	return m.Run()
}

// clusd runs the binary and waits up to a minute for it to exit.
func clusd(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	if ctx.Err() != nil {
		t.Fatalf("clusd %q did not end; stderr:\n%s", args, &errs)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// wantFailure runs the binary and checks its exit code. The last line of standard error must match
// message, a regular expression.
func wantFailure(t *testing.T, code int, message string, args ...string) {
	t.Helper()
	_, stderr, got := clusd(t, "a password\n", args...)
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	last := lines[len(lines)-1]
	if got != code || !regexp.MustCompile("^clusd: "+message+"$").MatchString(last) {
		t.Errorf("clusd %s: exit code %d, want %d; message\n%s\nwant\nclusd: %s", strings.Join(args, " "), got, code, stderr, message)
	}
}

// testNode writes the configuration of a node in a new directory.
func testNode(t *testing.T, address string) (configPath, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "state")
	configPath = filepath.Join(t.TempDir(), "clusd.yaml")
	text := fmt.Sprintf("dir: %s\nnode: {name: n1, address: %s}\nrpc: {endpoint_mapper_port: 0}\nresources: {ocf_dir: \"\"}\n", dir, address)
	if err := os.WriteFile(configPath, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return configPath, dir
}

func formedNode(t *testing.T, address string) (configPath, dir string) {
	t.Helper()
	configPath, dir = testNode(t, address)
	if _, stderr, code := clusd(t, "", "form", "--config", configPath, "--name", "c1", "--timing", "fast"); code != 0 {
		t.Fatalf("form: %d\n%s", code, stderr)
	}
	return configPath, dir
}

func TestUsageErrors(t *testing.T) {
	config, _ := testNode(t, testnode.Address(1))
	for _, tt := range []struct {
		message string
		args    []string
	}{
		{`unknown command or argument "fly" for clusd; see clusd --help`, []string{"fly"}},
		{`unknown command or argument "x" for run; see clusd run --help`, []string{"run", "x"}},
		{`unknown command or argument "fly" for user; see clusd user --help`, []string{"user", "fly"}},
		{`--target and --user must be given; see clusd conformance --help`, []string{"conformance"}},
		{`--spare and --spare-command must be given together`, []string{"conformance", "--target", "x", "--user", "x", "--spare", "x"}},
		{`--format: "fly" is not allowed; .*`, []string{"conformance", "--target", "x", "--user", "x", "--format", "fly"}},
		{`unknown flag: --fly; see clusd dev --help`, []string{"dev", "--fly"}},
		{`add takes one name; see clusd user add --help`, []string{"user", "add"}},
		{`--force-quorum and --prevent-quorum cannot be combined`, []string{"run", "--force-quorum", "--prevent-quorum", "--config", config}},
		{`--nodes: 10 is not allowed; allowed: 1 to 9`, []string{"dev", "--nodes", "10"}},
		{`--addr: "10.0.0.1" is not allowed; allowed: a loopback address, .*`, []string{"dev", "--addr", "10.0.0.1"}},
		{`--persona: 2012 is not allowed; allowed: 2016, 2019, 2022, 2025`, []string{"dev", "--persona", "2012", "--addr", testnode.Address(1)}},
		{`--name: "" is not allowed; allowed: 1 to 15 letters.*`, []string{"form", "--config", config}},
		{`--timing: "quick" is not allowed; allowed: fast, standard, tolerant`, []string{"form", "--config", config, "--name", "c1", "--timing", "quick"}},
		{`--name: the cluster cannot have the name of its node, N1`, []string{"form", "--config", config, "--name", "n1"}},
	} {
		wantFailure(t, exit.Usage, tt.message, tt.args...)
	}
}

func TestConfigErrors(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "no.yaml")
	for _, command := range [][]string{{"run"}, {"form", "--name", "c1"}, {"user", "list"}} {
		wantFailure(t, exit.Config, missing+`: no such file: clusd form and clusd join write it, with --node and --addr; for a node that has its database write one line: .*`, append(command, "--config", missing)...)
	}
	bad := filepath.Join(t.TempDir(), "bad.yaml")
	if err := os.WriteFile(bad, []byte(testnode.MinimalConfig+"rpc: {port: x}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Config, bad+`:4: rpc.port: "x" is not allowed; allowed: 0 \(any free port\) to 65535`, "run", "--config", bad)
}

// The manual page has each command that --help lists, with its flags.
func TestManual(t *testing.T) {
	text, stderr, code := clusd(t, "", "man")
	if code != 0 {
		t.Fatal(stderr)
	}
	page := strings.ReplaceAll(string(md2man.Render([]byte(text))), `\-`, "-")
	for _, part := range []string{"form --config FILE --name CLUSTER", "token create", "--prevent-quorum", "user add NAME", "EXIT STATUS", exit.Descriptions[exit.InUse]} {
		if !strings.Contains(page, part) {
			t.Errorf("the page does not have %s", part)
		}
	}
}

func TestNothingFormed(t *testing.T) {
	config, dir := testNode(t, testnode.Address(1))
	const missing = `/db: no cluster database there: create a cluster with clusd form, or join one with clusd join or clusd witness HOST; if dir was changed, .*`
	for _, command := range [][]string{{"run"}, {"witness"}, {"user", "list"}, {"user", "add", "ann"}} {
		wantFailure(t, exit.Database, dir+missing, append(command, "--config", config)...)
	}

	config, dir = formedNode(t, testnode.Address(1))
	wantFailure(t, exit.Database, dir+`/db holds a cluster already; run it, or remove that directory to start over`,
		"form", "--config", config, "--name", "c2")
	if err := os.RemoveAll(filepath.Join(dir, "db")); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Database, dir+missing, "run", "--config", config)
}

// The configured node name must match the database.
func TestOtherNode(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	text := strings.Replace(testnode.ReadFile(t, config), "n1", "n2", 1)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Config, `node.name: N2 is not the name of this node in cluster C1, whose database is in `+dir+`/db`, "run", "--config", config)
}

// moved returns the configuration of a node whose address this machine does not have.
func moved(t *testing.T) (configPath string) {
	t.Helper()
	config, _ := formedNode(t, testnode.Address(1))
	text := strings.Replace(testnode.ReadFile(t, config), testnode.Address(1), "192.0.2.1", 1)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return config
}

func TestNoSuchAddress(t *testing.T) {
	wantFailure(t, exit.Config, `192.0.2.1 is not an address of this machine \(ip addr shows them\): set node.address in clusd.yaml to one`, "run", "--config", moved(t))
	wantFailure(t, exit.Access, `the node .* is not running: 192.0.2.1 is not an address of this machine .*`, "status", "--config", moved(t))
}

// After dir was changed, reload explains that the files must move, before a restart would fail.
func TestMovedFiles(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	text := strings.Replace(testnode.ReadFile(t, config), "dir: "+dir, "dir: "+t.TempDir(), 1)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Access, `the node .* is not running: no cluster database there: .* if dir was changed, stop clusd, move all its files, and start it`, "reload", "--config", config)
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", testnode.Address(2)+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	config, _ := formedNode(t, testnode.Address(2))
	port := testnode.Port(l)
	text := strings.Replace(testnode.ReadFile(t, config), "endpoint_mapper_port: 0", fmt.Sprintf("endpoint_mapper_port: %d", port), 1)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.InUse, fmt.Sprintf(`port %d of %s is in use by another program \(ss -ltnp shows which\): `+
		`stop it, or set rpc.endpoint_mapper_port to another port`, port, testnode.Address(2)), "run", "--config", config)
}

func TestDamagedDatabase(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	err := filepath.Walk(filepath.Join(dir, "db"), func(path string, info os.FileInfo, err error) error {
		if err != nil || info.IsDir() || info.Size() == 0 {
			return err
		}
		return os.WriteFile(path, bytes.Repeat([]byte("junk"), 100), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Database, `.*: remove `+dir+`/db and join the cluster again with clusd join HOST --replace, or clusd witness HOST --replace if .*; in a cluster of one node, use clusd restore cluster`, "run", "--config", config)
	wantFailure(t, exit.Database, `force quorum: .*damaged.*`, "run", "--force-quorum", "--confirm", "n1", "--config", config)
}

// A database that only lacks its key is not reported as damaged, and quorum is not forced on it.
func TestNoKey(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	key := filepath.Join(dir, "db.key")
	for _, spoil := range []func() error{
		func() error { return os.Chmod(key, 0o644) },
		func() error { return os.Truncate(key, 0) },
		func() error { return os.Remove(key) },
		func() error { return os.WriteFile(key, bytes.Repeat([]byte{7}, 32), 0o600) }, // of another cluster
	} {
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		const message = `the key of the cluster's secrets cannot be read: .*/db.key.*: the database needs this file, .*`
		wantFailure(t, exit.Access, message, "run", "--config", config)
		wantFailure(t, exit.Access, message, "run", "--force-quorum", "--confirm", "n1", "--config", config)
	}
	if aside, err := filepath.Glob(filepath.Join(dir, "db.old*")); err != nil || aside != nil {
		t.Errorf("quorum was forced: %v, %v", aside, err)
	}
}

// If the key file was a link, form warns that the new key is on the local disk.
func TestFormUnlinks(t *testing.T) {
	config, dir := testNode(t, testnode.Address(1))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/nowhere", filepath.Join(dir, "db.key")); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := clusd(t, "", "form", "--config", config, "--name", "c1"); code != 0 || !strings.Contains(stderr, "/db.key was a link") {
		t.Errorf("%d: %s", code, stderr)
	}
}

// An error that may be temporary produces an exit code after which systemd restarts the service.
func TestDatabaseNotOpened(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	if err := os.MkdirAll(filepath.Join(dir, "db", "lock"), 0o700); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Failure, `open the database: .*/lock: is a directory`, "run", "--config", config)
}

func TestAccountsFileMode(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	if err := os.Chmod(filepath.Join(dir, "users.json"), 0o644); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Access, `.*users.json.*chmod.*`, "run", "--config", config)
	wantFailure(t, exit.Access, `.*users.json.*chmod.*`, "user", "list", "--config", config)
}

func TestUserCommands(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	user := func(stdin string, args ...string) string {
		t.Helper()
		out, stderr, code := clusd(t, stdin, append([]string{"user", "--config", config}, args...)...)
		if code != 0 {
			t.Fatalf("user %q: %d\n%s", args, code, stderr)
		}
		return out
	}
	if out := user("", "list"); out != "" {
		t.Errorf("a new cluster has accounts:\n%s", out)
	}
	if out := user("secret-1\n", "add", "Ann"); !regexp.MustCompile(`^added Ann, S-1-5-21-\d+-\d+-\d+-\d+\n$`).MatchString(out) {
		t.Errorf("got %q", out)
	}
	user("secret-2", "add", "bob", "--group", "S-1-5-32-545,S-1-5-32-547")
	list := user("", "list")
	if !regexp.MustCompile(`(?m)^Ann\s+S-1-5-21-\S+\s+S-1-5-32-544\s*$`).MatchString(list) ||
		!regexp.MustCompile(`(?m)^bob\s+S-1-5-21-\S+\s+S-1-5-32-545,S-1-5-32-547\s*$`).MatchString(list) {
		t.Errorf("list:\n%s", list)
	}
	before := testnode.ReadFile(t, filepath.Join(dir, "users.json"))
	user("secret-3\n", "passwd", "ann")
	if testnode.ReadFile(t, filepath.Join(dir, "users.json")) == before {
		t.Error("passwd changed nothing")
	}
	user("", "rm", "bob")
	if list := user("", "list"); strings.Contains(list, "bob") || !strings.Contains(list, "Ann") {
		t.Errorf("after rm:\n%s", list)
	}
	if strings.Contains(testnode.ReadFile(t, filepath.Join(dir, "users.json")), "secret") {
		t.Error("the accounts file holds a password")
	}
	wantFailure(t, exit.Failure, `.*users.json: .*bob.*`, "user", "rm", "bob", "--config", config)
	wantFailure(t, exit.Failure, `.*users.json: .*bob.*`, "user", "passwd", "bob", "--config", config)
	wantFailure(t, exit.Failure, `.*users.json: .*ann.*`, "user", "add", "ann", "--config", config)
	if err := os.Remove(filepath.Join(dir, "users.json")); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Database, `.*users.json: no such file; clusd user add NAME recreates it`, "run", "--config", config)
	user("secret-4\n", "add", "ann")
	if list := user("", "list"); !strings.Contains(list, "ann") {
		t.Errorf("in a new file:\n%s", list)
	}
}

// Ctrl-C at a prompt ends the command without any change.
func TestInterrupted(t *testing.T) {
	config, dir := formedNode(t, testnode.Address(1))
	before := testnode.ReadFile(t, filepath.Join(dir, "users.json"))
	for _, asks := range []struct {
		prompt string
		args   []string
	}{
		{"password: ", []string{"user", "add", "ann"}},
		{"if all others are off:", []string{"run", "--force-quorum"}},
	} {
		keys, tty := terminal(t)
		cmd := exec.CommandContext(t.Context(), program, append(asks.args, "--config", config)...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := errors.Join(cmd.Start(), tty.Close()); err != nil {
			t.Fatal(err)
		}
		kill := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
		said, buf := "", make([]byte, 4096)
		for { // until it has closed the terminal
			n, err := keys.Read(buf)
			if err != nil {
				break
			}
			asked := strings.Contains(said, asks.prompt)
			if said += string(buf[:n]); !asked && strings.Contains(said, asks.prompt) {
				if _, err = keys.WriteString("\x03"); err != nil {
					t.Error(err)
				}
			}
		}
		err := cmd.Wait()
		kill.Stop()
		if code := cmd.ProcessState.ExitCode(); code <= exit.OK {
			t.Errorf("clusd %q: exit code %d, %v\n%s", asks.args, code, err, said)
		}
	}
	if testnode.ReadFile(t, filepath.Join(dir, "users.json")) != before {
		t.Error("an account was made")
	}
	if aside, err := filepath.Glob(filepath.Join(dir, "db.old*")); err != nil || aside != nil {
		t.Errorf("quorum was forced: %v, %v", aside, err)
	}
}

// terminal opens a pseudo-terminal and returns both of its ends.
func terminal(t *testing.T) (keys, tty *os.File) {
	t.Helper()
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = keys.Close() })
	number, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return keys, tty
}

func TestVersionAndCoverage(t *testing.T) {
	for _, arg := range []string{"version", "--version"} {
		if out, _, code := clusd(t, "", arg); code != 0 || !strings.HasPrefix(out, "clusd "+testVersion+", go") {
			t.Errorf("%s: %d %q", arg, code, out)
		}
	}
	if out, _, code := clusd(t, "", "coverage"); code != 0 || !strings.Contains(out, "GetClusterName") {
		t.Errorf("coverage: %d\n%s", code, out)
	}
}

// The manual lists the exit codes.
func TestExitCodesDocumented(t *testing.T) {
	manual := testnode.ReadFile(t, "../../docs/reference/configuration.md")
	for code, when := range exit.Descriptions {
		if row := fmt.Sprintf("\n| %d | %s |\n", code, when); !strings.Contains(manual, row) {
			t.Errorf("docs/reference/configuration.md does not have%s", row)
		}
	}
}

// --node and --addr must match the configuration file, and create it if it is missing.
func TestNodeFlags(t *testing.T) {
	enter := func(*config.Config) error { return nil }
	configPath, dir := testNode(t, testnode.Address(33))
	form := []string{"form", "--name", "c1", "--config", configPath}
	wantFailure(t, exit.Config, `--node: n2 is not node.name of `+configPath+`, N1`, append(form, "--node", "n2")...)
	wantFailure(t, exit.Config, `--addr: 127.0.0.9 is not node.address of `+configPath+`, .*`, append(form, "--addr", "127.0.0.9")...)
	if _, stderr, code := clusd(t, "", append(form, "--node", "n1", "--addr", testnode.Address(33))...); code != 0 {
		t.Fatal(stderr)
	}
	wantFailure(t, exit.Access, `the node with its state in `+dir+` is not running: systemctl restart clusd, or clusd run`, "status", "--config", configPath)
	missing := filepath.Join(t.TempDir(), "etc", "clusd.yaml")
	wantFailure(t, exit.Usage, `(?s).*node.name: "-x" is not allowed.*`, "form", "--name", "c1", "--config", missing, "--node", "-x", "--addr", "127.0.0.9")
	// A failed command leaves no file behind that would conflict with the corrected command.
	made := []string{"form", "--config", missing, "--node", "n7", "--addr"}
	wantFailure(t, exit.Usage, `--name: "" is not allowed.*`, append(made, "127.0.0.9")...)
	wantFailure(t, exit.Config, `192.0.2.1 is not an address of this machine .*`, append(made, "192.0.2.1", "--name", "c1")...)
	if _, err := os.Stat(missing); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a configuration is left: %v", err)
	}
	if err := withNodeConfig(missing, "n7", "127.0.0.9", enter); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(missing)
	if err != nil || c.NodeName != "N7" || c.NodeAddress.String() != "127.0.0.9" || c.NodePort != 3344 {
		t.Errorf("made %+v, %v", c, err)
	}
}
