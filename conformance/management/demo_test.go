//go:build system || long

package management

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	evt "github.com/oiweiwei/go-msrpc/msrpc/even6/ieventservice/v1"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"

	"clusd/conformance/nodes"
	"clusd/internal/api/recording"
	"clusd/internal/host/hangup"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// networkDemo is clusd demo --network on the only machine of a network. Its clients are in another
// namespace, and know only what the demo has printed.
type networkDemo struct {
	net     *nodes.Network
	machine *nodes.Host
	before  string // the machine's network settings
	temp    string // the demo's TMPDIR

	cmd      *exec.Cmd
	ended    chan struct{}
	output   string // the file with its output
	password string
	hosts    string // the lines for a hosts file
}

func newNetworkDemo(t *testing.T) *networkDemo {
	t.Helper()
	n := nodes.NewNetwork(t, 1, 1)
	d := &networkDemo{net: n, machine: n.Hosts[0], temp: t.TempDir()}
	succeed(t, d.machine.Command("", "ip", "route", "add", "default", "via", nodes.ClientAddress(0).String()))
	d.before = d.settings(t)
	return d
}

// onMachine runs a shell command on the demo's machine.
func (d *networkDemo) onMachine(command string) (out string, err error) {
	err = d.machine.Do(func() (failed error) {
		out, failed = nodes.Output("", "env", "TMPDIR="+d.temp, "sh", "-c", command)
		return failed
	})
	return out, err
}

func (d *networkDemo) settings(t *testing.T) string {
	t.Helper()
	out, err := d.onMachine("ls /proc/sys/net/ipv4/conf; ip -4 -brief address; ip route")
	succeed(t, err)
	return out
}

// start runs the demo until it is ready.
func (d *networkDemo) start(t *testing.T, args ...string) {
	t.Helper()
	d.output, d.ended = filepath.Join(t.TempDir(), "output"), make(chan struct{})
	out, err := os.Create(d.output)
	succeed(t, err)
	defer out.Close()
	cmd, ended := exec.Command(nodes.Clusd(), append([]string{"demo"}, args...)...), d.ended
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"TMPDIR=" + d.temp, "PATH=" + os.Getenv("PATH")}, out, out
	succeed(t, d.machine.Do(cmd.Start))
	go func() { cmd.Wait(); close(ended) }()
	t.Cleanup(func() { cmd.Process.Signal(syscall.SIGTERM); <-ended })
	d.cmd = cmd
	nodes.Wait(t, func() error {
		text := testnode.ReadFile(t, d.output)
		select {
		case <-ended:
			t.Fatalf("the demo has ended:\n%s", text)
		default:
		}
		if !strings.Contains(text, "\nREADY ") {
			return fmt.Errorf("the demo is not ready:\n%s", text)
		}
		return nil
	})
	d.password, d.hosts = d.printed(t, `password (\w+)\.`), d.printed(t, `hosts file:\n\n((?:.+\n)+)`)
}

// printed returns the first group of a pattern in the demo's output.
func (d *networkDemo) printed(t *testing.T, pattern string) string {
	t.Helper()
	text := testnode.ReadFile(t, d.output)
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("the output lacks %s:\n%s", pattern, text)
	}
	return m[1]
}

// runPrinted runs the printed command that matches a pattern with further arguments, and returns its output.
func (d *networkDemo) runPrinted(t *testing.T, pattern string, args ...string) string {
	t.Helper()
	out, err := d.onMachine("cd " + t.TempDir() + "\n" + d.printed(t, pattern) + " " + strings.Join(args, " "))
	succeed(t, err)
	return out
}

// client runs a program of a client that has the printed lines as its hosts file.
func (d *networkDemo) client(t *testing.T, input string, args ...string) (string, error) {
	t.Helper()
	hosts := filepath.Join(t.TempDir(), "hosts")
	succeed(t, os.WriteFile(hosts, []byte(d.hosts), 0o600))
	withHosts := []string{"--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}
	return runClient(t, &nodes.Cluster{Network: d.net}, input, "unshare", append(withHosts, args...)...)
}

// samba runs a client of Samba with the account that the demo has printed for Windows.
func (d *networkDemo) samba(t *testing.T, program, target, command string) (string, error) {
	t.Helper()
	return d.client(t, "", program, "--configfile=/dev/null", target, "--user", d.printed(t, `/user:(\S+)'`)+"%"+d.password, "--command", command)
}

// DialContext connects from the clients' namespace to a name of the hosts file.
func (d *networkDemo) DialContext(ctx context.Context, _, to string) (conn net.Conn, err error) {
	name, port, _ := net.SplitHostPort(to)
	m := regexp.MustCompile(`(?m)^ *(\S+).* ` + regexp.QuoteMeta(name) + `( |$)`).FindStringSubmatch(d.hosts)
	if m == nil {
		return nil, fmt.Errorf("the hosts file lacks %s", name)
	}
	err = d.net.Do(func() (failed error) {
		conn, failed = new(net.Dialer).DialContext(ctx, "tcp4", m[1]+":"+port)
		return failed
	})
	return conn, err
}

// end sends a signal, and checks that the machine is as before when the demo has exited.
func (d *networkDemo) end(t *testing.T, s syscall.Signal) {
	t.Helper()
	succeed(t, d.cmd.Process.Signal(s))
	select {
	case <-d.ended:
	case <-time.After(nodes.Patience):
		t.Fatalf("the demo goes on after the signal %q\n%s", s, testnode.ReadFile(t, d.output))
	}
	if !d.cmd.ProcessState.Success() {
		t.Errorf("%s\n%s", d.cmd.ProcessState, testnode.ReadFile(t, d.output))
	}
	succeed(t, d.checkClean(t))
	nodes.Wait(t, d.checkNoProcess) // a guardian removes its files just before it exits
}

func (d *networkDemo) checkClean(t *testing.T) error {
	t.Helper()
	if left, err := os.ReadDir(d.temp); err != nil || len(left) > 0 {
		return errors.Join(fmt.Errorf("files are left: %v", left), err)
	}
	return d.checkSettings(t)
}

func (d *networkDemo) checkSettings(t *testing.T) error {
	t.Helper()
	if now := d.settings(t); now != d.before {
		return fmt.Errorf("the machine had\n%sand has\n%s", d.before, now)
	}
	return nil
}

func (d *networkDemo) checkNoProcess() error {
	environments, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, file := range environments {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), d.temp) {
			command, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
			return fmt.Errorf("a process is left: %q", command)
		}
	}
	return nil
}

// closedFirewall lets the machine's own connections pass, and nothing else.
const closedFirewall = `table inet machine {
	chain input { type filter hook input priority 0; policy drop; ct state established accept; }
	chain forward { type filter hook forward priority 0; policy drop; }
}`

// The demo serves other machines by name, although its machine has a firewall and servers on the
// same ports.
func TestNetworkDemo(t *testing.T) {
	need.Programs(t, "smbd", "smbclient", "rpcclient", "nft", python)
	d := newNetworkDemo(t)
	succeed(t, d.machine.Command(closedFirewall, "nft", "-f", "-"))
	succeed(t, d.machine.Command("", "sh", "-c", "cd /proc/sys/net/ipv4/conf/all; echo 1 | tee arp_ignore rp_filter forwarding"))
	for _, port := range []string{":135", ":445", ":3344", ":5985"} {
		succeed(t, d.machine.Do(func() error {
			l, err := net.Listen("tcp", port)
			if err == nil {
				t.Cleanup(func() { l.Close() })
			}
			return err
		}))
	}
	d.start(t, "--network", "10.79.0.100,10.79.0.110-112,10.79.0.120")
	t.Run("samba", d.testSamba)
	t.Run("impacket", d.testImpacket)
	t.Run("pywinrm", d.testWinRM)
	t.Run("go-msrpc", d.testEventLog)
	t.Run("network", d.testNetwork)
	t.Run("machine", d.testMachine)
	t.Run("failover", d.testFailover)
	d.end(t, syscall.SIGTERM)
}

func (d *networkDemo) testSamba(t *testing.T) {
	names := strings.Fields(regexp.MustCompile(`(?m)^ *\S+`).ReplaceAllString(d.hosts, ""))
	if got := d.printed(t, `TrustedHosts '(\S+)'`); got != strings.Join(names, ",") {
		t.Errorf("WinRM trusts %s; the names are %s", got, names)
	}
	for _, name := range names {
		out, err := d.samba(t, "rpcclient", "ncacn_ip_tcp:"+name+"[seal,spnego]", "clusapi_get_cluster_name")
		succeed(t, err)
		label, _, _ := strings.Cut(name, ".")
		wantOutput(t, out, "ClusterName: DEMO", "NodeName: "+strings.Replace(label, "DEMO", "NODE", 1))
	}
	out, err := d.samba(t, "smbclient", d.printed(t, `-File (\\\\\S+)\\Test-Clusd.ps1`), "get Test-Clusd.ps1 -")
	succeed(t, err)
	if !strings.Contains(out, testnode.ReadFile(t, "../../packaging/windows/Test-Clusd.ps1")) {
		t.Errorf("the share lacks the test script:\n%.500s", out)
	}
	d.printed(t, `(-ConfirmThrowAway DEMO -FreeAddress 10.79.0.120) `)

	// Long transfers come in frames that the kernel has not yet segmented.
	large, fetched := strings.Repeat(rand.Text(), 200_000), filepath.Join(t.TempDir(), "large")
	succeed(t, os.WriteFile(d.printed(t, `\nREADY .* dir=(.*)`)+"/node2/reports/large", []byte(large), 0o600))
	_, err = d.samba(t, "smbclient", "//NODE2/ClusterLogs", "get large "+fetched)
	if succeed(t, err); testnode.ReadFile(t, fetched) != large {
		t.Error("the file has changed on its way")
	}
}

func (d *networkDemo) testImpacket(t *testing.T) {
	out, err := d.client(t, testnode.ReadFile(t, "testdata/demo_wmi.py"), python, "-", "DEMO", "DEMO", "admin", d.password)
	succeed(t, err)
	wantOutput(t, out, "nodes: NODE1 NODE2 NODE3")
}

func (d *networkDemo) testWinRM(t *testing.T) {
	testdata, err := filepath.Abs("testdata")
	succeed(t, err)
	job := fmt.Sprintf(`{"URL": "http://DEMO:5985/wsman", "User": "DEMO\\admin", "Password": %q, "Auth": "ntlm", "Certificate": "", "Encryption": "",
		"Requests": [{"Op": "query", "Class": "", "Keys": null, "Values": null, "Text": "SELECT Fqdn FROM MSCluster_Cluster"}]}`, d.password)
	out, err := d.client(t, job, "env", "OPENSSL_CONF="+testdata+"/openssl-md4.cnf", python, testdata+"/wsman_client.py", "/dev/stdout")
	succeed(t, err)
	wantOutput(t, out, `"Fqdn": ["`+strings.Fields(d.hosts)[1]+`"]`)
}

func (d *networkDemo) testEventLog(t *testing.T) {
	ctx := gssapi.NewSecurityContext(t.Context(), gssapi.WithCredential(credential.NewFromPassword("admin", d.password)),
		gssapi.WithMechanismFactory(ssp.SPNEGO), gssapi.WithMechanismFactory(ssp.NTLM))
	conn, err := dcerpc.Dial(ctx, "NODE3:3346", dcerpc.WithDialer(d), dcerpc.WithTimeout(nodes.Patience))
	succeed(t, err)
	defer conn.Close(ctx)
	service, err := evt.NewEventServiceClient(ctx, conn, dcerpc.WithSeal())
	succeed(t, err)
	channels, err := service.GetChannelList(ctx, &evt.GetChannelListRequest{})
	succeed(t, err)
	wantOutput(t, fmt.Sprint(channels.ChannelPaths), operational)
}

func (d *networkDemo) testNetwork(t *testing.T) {
	// Wi-Fi and hypervisors pass only the hardware address of the machine itself.
	mac, err := d.machine.MAC(0)
	succeed(t, err)
	out, err := nodes.Output("", "bridge", "-n", d.net.Clients, "fdb", "show", "brport", "p0.0", "dynamic")
	if succeed(t, err); !strings.HasPrefix(out, mac.String()) || strings.Count(out, "\n") != 1 {
		t.Errorf("the switch has seen other senders than %s:\n%s", mac, out)
	}
	if conn, failed := d.DialContext(t.Context(), "tcp", "NODE1:3345"); !errors.Is(failed, syscall.ECONNREFUSED) {
		t.Errorf("the metrics, which need no logon: %v, %v", conn, failed)
	}
	// A client in another subnet needs the machine's router.
	succeed(t, nodes.Command("", "ip", "-n", d.net.Clients, "address", "add", "192.0.2.9/32", "dev", "lo"))
	succeed(t, d.net.Do(func() error {
		remote := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort("192.0.2.9:0")), Timeout: nodes.Patience}
		conn, failed := remote.Dial("tcp4", "10.79.0.100:135")
		if failed != nil {
			return failed
		}
		return conn.Close()
	}))
}

func (d *networkDemo) testMachine(t *testing.T) {
	wantOutput(t, d.runPrinted(t, `(export CLUSCTL_.*\n.* status)`), "DEMO", "NODE3")
	t.Log(d.runPrinted(t, `(export CLUSCTL_.*\n.*) status`, "windows", "check"))
	file := filepath.Join(t.TempDir(), "report.json")
	d.runPrinted(t, `sudo (.* windows report)`, file)
	var report recording.Report
	succeed(t, json.Unmarshal([]byte(testnode.ReadFile(t, file)), &report))
	if report.Readiness == nil || len(report.Problems) > 0 {
		t.Errorf("the report is incomplete: %q", report.Problems)
	}
	ofRPCClient := func(c recording.Call) bool {
		return strings.HasPrefix(c.Client, nodes.ClientAddress(0).String()) && strings.HasSuffix(c.Method, "GetClusterName")
	}
	if !slices.ContainsFunc(report.Calls, ofRPCClient) {
		t.Errorf("the client's call is not among the %d that were recorded", len(report.Calls))
	}
	isLocalPoll := func(c recording.Call) bool {
		return !strings.HasPrefix(c.Client, "10.79.0.") && strings.HasSuffix(c.Method, "GetGroupState")
	}
	if slices.ContainsFunc(report.Calls, isLocalPoll) {
		t.Error("the demo's own questions fill the recording")
	}
	out, _ := d.onMachine(nodes.Clusd() + " demo --nodes 1 --network 10.79.0.130,10.79.0.120")
	wantOutput(t, out, "10.79.0.120 has a route already")
}

// testFailover kills the node that has the service and the cluster's address.
func (d *networkDemo) testFailover(t *testing.T) {
	wantOutput(t, d.runPrinted(t, `Kill its node: +(.*)`), "Killed NODE1.")
	nodes.Wait(t, func() error {
		_, err := d.samba(t, "smbclient", "//DEMO/ClusterLogs", "ls Test-Clusd.ps1")
		return err
	})
	wantOutput(t, d.runPrinted(t, `Bring the node back: +(.*)`), "NODE1 is back.")
	out, err := d.samba(t, "rpcclient", "ncacn_ip_tcp:NODE1[seal]", "clusapi_get_cluster_name")
	succeed(t, err)
	wantOutput(t, out, "NodeName: NODE1")
	if out = d.runPrinted(t, `Ask the service: +(.*)`); !regexp.MustCompile("Hello from NODE[23]").MatchString(out) {
		t.Errorf("the service answers %q", out)
	}
}

// A refused or failed start leaves nothing behind.
func TestNetworkDemoRefusals(t *testing.T) {
	d := newNetworkDemo(t)
	const good = "--network 10.79.0.100-103"
	withoutSamba := `unshare --mount sh -c 'mount -t tmpfs none /usr/sbin && exec "$0" "$@"'`
	for _, c := range []struct{ wrapper, args, want string }{
		{"", "--network=", `"" is neither an IPv4 address nor a range`},
		{"", "--network 10.79.0.100", "name 4 addresses, not 1"},
		{"", "--network 192.0.2.1-4", "192.0.2.1 is in no subnet of this machine: name unused addresses in 10.79.0.0/24 on eth0"},
		{"", "--network 10.79.0.100-102,10.79.1.1", "10.79.1.1 is not in 10.79.0.0/24"},
		{"", "--network 10.79.0.1-4", "10.79.0.1 is this machine's own address"},
		{"", "--network 10.79.0.252-255", "10.79.0.255 is reserved"},
		{"", "--network 10.79.0.251-254", "10.79.0.254 is in use by the machine"},
		{"", good + " --password x", "leave out --password"},
		{"", good + " --dir x", "leave out --dir"},
		{"", good + " --cluster node1", "the cluster cannot have the name of its node"},
		{withoutSamba, good, "smbd is not installed: install samba"},
		{"unshare --user", good, "only root can offer a cluster"},
		{"setpriv --bounding-set -sys_admin", good, "a container needs CAP_SYS_ADMIN"},
	} {
		out, err := d.onMachine(c.wrapper + " " + nodes.Clusd() + " demo " + c.args)
		if err == nil {
			t.Errorf("%s has succeeded", c.args)
		}
		wantOutput(t, out, c.want)
		succeed(t, d.checkClean(t))
	}
}

// A killed demo gives up its addresses, so the next one can have them. That one ends with its terminal.
func TestNetworkDemoKilled(t *testing.T) {
	hangup.Survive() // under nohup, the demo would inherit that the signal is ignored
	d := newNetworkDemo(t)
	args := []string{"--nodes", "1", "--network", "10.79.0.100-101"}
	d.start(t, args...)
	first := d.password
	succeed(t, d.cmd.Process.Kill())
	nodes.Wait(t, func() error { return errors.Join(d.checkSettings(t), d.checkNoProcess()) })
	d.temp = t.TempDir()
	if d.start(t, args...); d.password == first {
		t.Errorf("both demos have the password %s", first)
	}
	out, err := d.samba(t, "rpcclient", "ncacn_ip_tcp:DEMO[seal]", "clusapi_get_cluster_name")
	succeed(t, err)
	wantOutput(t, out, "NodeName: NODE1")
	d.end(t, syscall.SIGHUP)
}
