//go:build long

package realms

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

const filesShare = "//files.corp.example/docs"

// fileCluster is a cluster with the file server Files. Its world has the clients and the domain
// controller.
type fileCluster struct {
	*world
	cluster *nodes.Cluster
	owner   *nodes.Node
	mount   string
}

// separateSamba gives a node its own Unix users, name server and directories of Samba.
const separateSamba = `for d in /var/lib/samba /var/cache/samba /var/log/samba /run/samba /run/clusd-fileserver; do
	mkdir -p $d; mount -t tmpfs -o mode=755 none $d
done
grep -E '^(root|nobody):' /etc/passwd >/run/samba/passwd
echo nameserver %s >/run/samba/resolv.conf
for f in passwd resolv.conf; do mount --bind /run/samba/$f /etc/$f; done`

func newFileCluster(t *testing.T) *fileCluster {
	t.Helper()
	need.Programs(t, "winbindd", "smbclient", "smbcacls", "nft")
	dc := nodes.ClientAddress(0).String()
	c := nodes.Start(t, nodes.Options{Interconnects: 1, OwnMounts: true, Furnish: fmt.Sprintf(separateSamba, dc)})
	w := *newWorld(t, "files")
	etc := filepath.Join("/etc/netns", c.Network.Clients)
	if err := os.Symlink(w.ns, etc); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(etc) })
	w.ns = c.Network.Clients
	w.must("", "ip", "link", "set", "lo", "up")
	w.must("", "samba-tool", "domain", "provision", "--targetdir="+w.path("dc"), "--realm="+realmName, "--domain=CORP", "--server-role=dc",
		"--adminpass="+adminPass, "--host-name=dc", "--host-ip="+dc, "--option=interfaces="+kdcAddr+"/8 "+dc+"/24",
		"--option=bind interfaces only=yes", "--option=server services=s3fs, rpc, ldap, cldap, kdc, dns, winbindd",
		"--option=old password allowed period=0")
	for _, user := range []string{"anna", "ben"} {
		w.samba("user", "create", user, password)
	}
	w.background("samba.log", nil, "sh", "-ec", `for d in /run/samba /var/lib/samba /var/log/samba; do mount -t tmpfs -o mode=755 none $d; done
exec samba -F --no-process-group --debug-stdout -s "$0" '--option=dns forwarder=' '--option=prefork children=1'`, w.path("dc/etc/smb.conf"))
	for _, port := range []string{"53", "88", "135", "389", "445"} {
		w.listening(dc, port)
	}
	f := &fileCluster{world: &w, cluster: c, owner: c.Nodes[0], mount: filepath.Join(nodes.Dir(), "files")}
	w.must("", "mkfs.ext4", "-qF", f.mount+".img", "64M")
	c.Group(t, "Files", nodes.Resource{Name: "Disk", Type: "Physical Disk", Properties: []string{"Device=" + f.mount + ".img", "MountPoint=" + f.mount}})
	c.OnlineGroup(t, "Files")
	c.WaitOnline(t, "Files", nil)
	f.manage("", "create Files --disk Disk --share docs --address "+nodes.Free(0, 110).String(), "serves")
	f.owner = c.WaitOnline(t, "Files", nil)
	return f
}

// manage runs "clusctl fileserver" through a node that is not the owner, and checks its output.
func (f *fileCluster) manage(secret, args, want string) {
	f.t.Helper()
	host := f.cluster.Next(f.owner).Host.Address(0).Addr().String()
	command := []string{"env", "CLUSCTL_PASSWORD=" + nodes.Password, f.program("clusctl"), "--host", host, "--user", nodes.User, "fileserver"}
	out, err := f.try(secret+"\n", append(command, strings.Fields(args)...)...)
	if f.t.Logf("%s: %s", args, out); !strings.Contains(out, want) {
		f.t.Fatalf("%v; want %q", err, want)
	}
}

// onOwner runs a script on the node that has the server.
func (f *fileCluster) onOwner(script string) string {
	f.t.Helper()
	return f.must("", "nsenter", "--mount", "--net", "--target", fmt.Sprint(f.owner.Process()), "sh", "-ec", script)
}

// as returns a command of a Samba client. A user with a domain logs on with NTLM, and one without
// with a new ticket.
func (f *fileCluster) as(user, program string, args ...string) []string {
	f.t.Helper()
	command := append([]string{program, "--configfile=" + f.path("client.conf")}, args...)
	if strings.Contains(user, `\`) {
		return append(command, "--use-kerberos=off", "--user="+user+"%"+password)
	}
	cache := f.ticket(user, password)
	return append(append([]string{"env", "KRB5CCNAME=" + cache}, command...), "--use-kerberos=required", "--use-krb5-ccache="+cache)
}

func (f *fileCluster) put(user, file string, allowed bool) {
	f.t.Helper()
	out, err := f.try("", f.as(user, "smbclient", filesShare, "-I", nodes.Free(0, 110).Addr().String(), "-c", "put /etc/group "+file)...)
	if (err == nil) != allowed || !allowed && !strings.Contains(out, "NT_STATUS_ACCESS_DENIED opening") {
		f.t.Errorf("%s writes %s on %s: %v, want allowed=%t\n%s", user, file, f.owner, err, allowed, out)
	}
}

func (f *fileCluster) rights() string {
	f.t.Helper()
	return f.must("", f.as("anna", "smbcacls", filesShare, "private")...) + f.must("", f.as("anna", "smbcacls", filesShare, "local")...)
}

// joinWithRightsToOneUnit follows the advice of a refused join.
func (f *fileCluster) joinWithRightsToOneUnit() {
	f.t.Helper()
	f.samba("ou", "create", "OU=Servers")
	sid := regexp.MustCompile(`S-1-5-21[-\d]+`).FindString(f.samba("user", "show", "ben", "--attributes=objectSid"))
	f.samba("dsacl", "set", "--objectdn=OU=Servers,DC=corp,DC=example", "--sddl=(A;CI;GA;;;"+sid+")")
	f.manage(password, "join Files corp.example --account ben", "create the computer account FILES there")
	f.samba("computer", "create", "FILES", "--computerou=OU=Servers")
	f.manage(password, "join Files corp.example --account ben", "is a member")
}

// keepsStrangersOut checks that a client without an account learns no names, and gets no session.
func (f *fileCluster) keepsStrangersOut() {
	f.t.Helper()
	for account, want := range map[string]string{"%": "NT_STATUS_ACCESS_DENIED", `CORP\stranger%x`: "NT_STATUS_LOGON_FAILURE"} {
		out, _ := f.try("", "rpcclient", "--configfile="+f.path("client.conf"), "--use-kerberos=off", "--user="+account,
			nodes.Free(0, 110).Addr().String(), "-c", "enumdomusers; lookupnames anna")
		if !strings.Contains(out, want) || strings.Contains(out, "alice") || strings.Contains(out, "S-1-5-21") {
			f.t.Errorf("%s gets %s, want %s", account, out, want)
		}
	}
}

// Users of the domain and of the server keep their access, and files their owners and ACLs, when
// the owner crashes just after a change of the machine's password.
func TestFileServerInDomain(t *testing.T) {
	const server, alice = `File Server (\\Files)`, `FILES\alice`
	f := newFileCluster(t)
	c := f.cluster
	f.manage(password, "user add Files alice", "added")
	f.manage(adminPass, "join Files other.corp.example", "finds no domain controller")
	f.manage("wrong", "join Files corp.example", "join corp.example as Administrator: ")
	f.samba("computer", "create", "FILES", "--service-principal-name=HOST/files.corp.example")
	f.manage(adminPass, "join Files corp.example", "has already joined as FILES$")
	f.samba("computer", "delete", "FILES")
	f.put(alice, "local", true)
	f.joinWithRightsToOneUnit()
	f.manage(adminPass, "join Files corp.example", "is a member")
	f.manage("wrong", "join Files corp.example", "join corp.example as Administrator: ")
	f.put("anna", "private", true)
	f.put(`CORP\ben`, "private", true)
	f.must("", f.as("anna", "smbcacls", filesShare, "private", "--set", `ACL:CORP\anna:ALLOWED/0/FULL,ACL:CORP\ben:ALLOWED/0/READ`)...)
	before := f.rights()
	for _, want := range []string{`OWNER:CORP\anna`, `ACL:CORP\ben:ALLOWED`, "OWNER:" + alice} {
		if !strings.Contains(before, want) {
			t.Errorf("no %s in\n%s", want, before)
		}
	}
	if left := f.onOwner("find /var/lib/samba /run/samba -name '*.tdb' -o -name pipe; grep alice /etc/passwd || true"); left != "" {
		t.Errorf("the server has changed its node:\n%s", left)
	}
	if found := f.onOwner(fmt.Sprintf("grep -rlsF -D skip %s %s %s /run/clusd-fileserver || true", adminPass, f.mount, f.owner.Dir)); found != "" {
		t.Errorf("the administrator's password is in\n%s", found)
	}

	f.keepsStrangersOut()

	address := nodes.Free(0, 110).Addr().String()
	dns := func(verb string, args ...string) []string {
		return append([]string{"samba-tool", "dns", verb, kdcAddr, "corp.example", "files", "A", "-s", f.path("dc/etc/smb.conf"), "-U", "Administrator%" + adminPass}, args...)
	}
	f.must("", dns("delete", address)...) // as the scavenging of Windows does
	f.onOwner("env $(cat /run/clusd-fileserver/*/environment) wbinfo --change-secret")
	crashed := f.owner
	if err := crashed.Crash(); err != nil {
		t.Fatal(err)
	}
	c.WaitGroup(t, "Files", "Offline") // without fencing, the disk waits for an administrator
	c.OnlineGroup(t, "Files")
	f.owner = c.WaitElsewhere(t, "Files", crashed)
	nodes.Wait(t, func() error {
		out, err := f.try("", dns("query")...)
		if !strings.Contains(out, address) {
			return fmt.Errorf("the name is not registered again: %s: %w", out, err)
		}
		return nil
	})
	f.put(`CORP\ben`, "his", true)
	f.put("ben", "private", false)
	f.put("anna", "private", true)
	f.put(alice, "local", true)
	if after := f.rights(); after != before {
		t.Errorf("the rights were\n%s\nand are\n%s", before, after)
	}

	// The server starts while the controller is silent, and says so.
	f.must(`table inet silent { chain in { type filter hook input priority 0;
meta l4proto { tcp, udp } th dport { 53, 88, 135, 139, 389, 445 } drop; }; }`, "nft", "-f", "-")
	next := c.Next(f.owner)
	if next == crashed {
		next = c.Next(next)
	}
	c.Move(t, "Files", next)
	f.owner = c.WaitOnline(t, "Files", next)
	f.put(alice, "local", true)
	c.WaitProperty(t, server, "ResourceSpecificStatus", func(s string) bool { return strings.Contains(s, "no domain controller") })
	c.WaitOnline(t, "Files", next)
}
