//go:build system || long

package clients

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

const (
	rawRealm    = "RAW.EXAMPLE"
	rawHostName = "node1.raw.example" // only in tickets; clients connect to the address
)

// rawNode is a node with an MIT KDC on the same address. The realm and the node's local accounts
// both have the test user.
type rawNode struct {
	t       *testing.T
	dir     string
	address string
}

func (n *rawNode) path(name string) string { return filepath.Join(n.dir, name) }

func (n *rawNode) write(name, text string) string {
	n.t.Helper()
	if err := os.WriteFile(n.path(name), []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
	return n.path(name)
}

// startRawNode starts the KDC and the node. Both stop when the test ends.
func startRawNode(t *testing.T, host int) *rawNode {
	t.Helper()
	need.Programs(t, "krb5kdc", "kdb5_util", "kadmin.local")
	n := &rawNode{t: t, dir: t.TempDir(), address: loopback(host)}
	n.startKDC()

	// clusd dev creates the cluster. It overwrites the configuration, so clusd run takes over.
	c, err := startCluster(demo.cmd.Path, n.path("state"), host)
	if err == nil {
		err = c.stop()
	}
	if err != nil {
		t.Fatal(err)
	}
	m := &member{number: 1, address: c.address, rpc: c.rpc, dir: n.path("state/node1")}
	config, err := os.ReadFile(m.config())
	if err != nil {
		t.Fatal(err)
	}
	n.write("state/node1/clusd.yaml", fmt.Sprintf("%sauth:\n  keytab: %q\n  principals: \"%s@%s=S-1-5-32-545\"\n",
		config, n.path("keytab"), user, rawRealm))
	if err = m.restart(t); err != nil {
		t.Fatal(err)
	}
	c.settled(t)
	return n
}

func (n *rawNode) startKDC() {
	n.t.Helper()
	kdc := net.JoinHostPort(n.address, "8888")
	config := n.write("krb5.conf", fmt.Sprintf(`[libdefaults]
	default_realm = %[1]s
	dns_lookup_kdc = false
	dns_lookup_realm = false
	dns_canonicalize_hostname = false
	rdns = false
[kdcdefaults]
	kdc_listen = %[2]s
	kdc_tcp_listen = %[2]s
[realms]
	%[1]s = {
		kdc = %[2]s
		database_name = %[3]s/principals
		key_stash_file = %[3]s/stash
	}
[logging]
	default = FILE:%[3]s/kdc.log
`, rawRealm, kdc, n.dir))
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(name, args...)
		cmd.Env = []string{"KRB5_CONFIG=" + config, "KRB5_KDC_PROFILE=" + config}
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		return cmd
	}
	for _, cmd := range []*exec.Cmd{
		command("kdb5_util", "create", "-s", "-P", "master"),
		command("kadmin.local", "addprinc", "-pw", password, user),
		command("kadmin.local", "addprinc", "-randkey", "host/"+rawHostName),
		command("kadmin.local", "ktadd", "-k", n.path("keytab"), "host/"+rawHostName),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			n.t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	server := command("krb5kdc", "-n")
	if err := server.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait() // reports the signal
	})
	testnode.Wait(n.t, func() error {
		conn, err := net.Dial("tcp", kdc)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// suiteEnv returns the environment of the raw suite. SPNEGO chooses Kerberos if kerberos is set,
// and NTLM otherwise.
func (n *rawNode) suiteEnv(kerberos bool) []string {
	use := "off"
	if kerberos {
		use = "required"
	}
	config := n.write("smb-"+use+".conf", "[global]\nrealm = "+rawRealm+"\nclient use kerberos = "+use+"\n")
	return []string{
		"PYTHONDONTWRITEBYTECODE=1", "SMB_CONF_PATH=" + config, "KRB5_CONFIG=" + n.path("krb5.conf"), "KRB5CCNAME=MEMORY:",
		"SERVER=" + n.address, "TARGET_HOSTNAME=" + rawHostName, "DOMAIN=WORKGROUP", "REALM=" + rawRealm,
		"USERNAME=" + user, "PASSWORD=" + password,
		"MAX_NUM_AUTH=2048", // the default of msrpc.Limits.Security
	}
}
