//go:build system || long

package fileserver_test

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/internal/api/fileserver"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/storage"
	"clusd/resmon/types/typetest"
)

// filesGroup is a disk with a server and the share docs.
type filesGroup struct {
	*typetest.Node
	point               string
	disk, server, share types.Resource
}

func newFilesGroup(t *testing.T, server types.Properties) *filesGroup {
	t.Helper()
	n := tooltest.Start(t, storage.Kinds()...)
	tooltest.Shell(t, "chmod 755 %s; ip addr add 192.0.2.93/32 dev lo", n.Dir)
	t.Cleanup(func() { tooltest.Shell(t, "ip addr del 192.0.2.93/32 dev lo") })
	g := &filesGroup{Node: n, point: filepath.Join(n.Dir, "mnt"), server: tooltest.Resource(2, "File Server", server)}
	g.disk = tooltest.Resource(1, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "ext4"), "MountPoint": g.point})
	g.share = tooltest.Resource(3, "File Share", types.Properties{"ShareName": "docs", "Path": g.point + "/docs", "GuestAccess": uint32(1)})
	onDisk := types.Provider{ID: g.disk.ID, Type: g.disk.Type, Properties: g.disk.Properties}
	g.server.Providers = []types.Provider{onDisk, {ID: "ip", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.93"}}}
	g.share.Providers = []types.Provider{{ID: g.server.ID, Type: g.server.Type}}
	return g
}

func (g *filesGroup) online() {
	for _, r := range []types.Resource{g.disk, g.server, g.share} {
		g.Run(resmon.Online, r, resmon.Onlined)
	}
}

func (g *filesGroup) offline() {
	for _, r := range []types.Resource{g.share, g.server, g.disk} {
		g.Run(resmon.Offline, r, resmon.Stopped)
	}
}

// ask sends a request for an account of the form USER%PASSWORD. refusal is "" for success.
func (g *filesGroup) ask(verb fileserver.Verb, account, refusal string) (a fileserver.Answer) {
	g.T.Helper()
	user, password, _ := strings.Cut(account, "%")
	in, _ := json.Marshal(fileserver.Request{Verb: verb, User: user, Password: password})
	out, code, err := g.Control(g.T.Context(), resmon.ControlRequest{Resource: g.server, Code: control.CallFileServer, In: in})
	if err != nil || json.Unmarshal(out, &a) != nil || !strings.Contains(a.Refusal, refusal) || refusal == "" && a.Refusal != "" {
		g.T.Fatalf("%s %s: %s, status %d, %v; want the refusal %q", verb, user, out, code, err, refusal)
	}
	return a
}

var ntStatus = regexp.MustCompile(`NT_STATUS_\w+`)

// smb runs commands of smbclient. failure is the expected status, or "".
func (g *filesGroup) smb(account, commands, failure string) {
	g.T.Helper()
	out, err := exec.Command("smbclient", "-U", account, "//192.0.2.93/docs", "-c", commands).CombinedOutput()
	if got := strings.TrimPrefix(ntStatus.FindString(string(out)), "NT_STATUS_"); got != failure || failure == "" && err != nil {
		g.T.Errorf("%s: %s: %v, want %q\n%s", account, commands, err, failure, out)
	}
}

func TestServerUsers(t *testing.T) {
	g := newFilesGroup(t, types.Properties{"Name": "FILES", fileserver.OwnUsers: uint32(1)})
	g.ask(fileserver.AddUser, "alice%first", "not online")
	g.online()
	const alice = "alice%pä ss%'"
	g.ask(fileserver.AddUser, "alice%first", "")
	g.ask(fileserver.AddUser, "ALICE%other", "already has")
	g.ask(fileserver.AddUser, "nobody%other", "system account")
	g.ask(fileserver.AddUser, "a:b%other", "not a user name")
	g.ask(fileserver.SetPassword, "bob%other", "has no user")
	g.smb("alice%first", "mkdir d; put /etc/group d/file", "")
	g.ask(fileserver.SetPassword, alice, "")
	before := g.ask(fileserver.AddUser, "bob%second", "")

	// A copy of the mounted image has only what a power cut would leave.
	device := g.disk.Properties.Text("Device")
	tooltest.Shell(t, "cp %s %[1]s.cut", device)
	g.offline()
	tooltest.Shell(t, "mv %s.cut %[1]s", device)
	g.online()
	g.smb("alice%first", "ls", "LOGON_FAILURE")
	g.smb(alice, "mkdir e; put /etc/group e/file", "")
	g.smb("bob%second", "put /etc/group e/file; put /etc/group e/his", "")
	g.smb("%", "get e/file /dev/null", "")
	g.smb("%", "put /etc/group e/file", "ACCESS_DENIED")
	g.ask(fileserver.RemoveUser, "bob", "")
	g.smb("bob%second", "put /etc/group new", "ACCESS_DENIED") // he is a guest now
	after := g.ask(fileserver.AddUser, "bob%third", "")
	if after.Users[0] != before.Users[0] || after.Users[1] == before.Users[1] {
		t.Errorf("alice must keep her UID, and the second bob must get a new one: %v, then %v", before, after)
	}

	// The server starts on a full disk, and hides its state even from root.
	tooltest.Shell(t, "cat /dev/zero >%s/full || sync -f %[1]s; cat /dev/zero >>%[1]s/full || true", g.point)
	g.offline()
	g.share.Properties = types.Properties{"ShareName": "docs", "Path": g.point, "Options": []string{"admin users = bob", "veto files = /x/"}}
	g.Run(resmon.Configure, g.share, resmon.Configured)
	g.online()
	g.smb("bob%third", "cd "+fileserver.StateDir, "OBJECT_NAME_NOT_FOUND")
	g.smb("bob%third", "rm full", "")
	g.offline()
}

// A server that has used the passwords of its nodes keeps the users of each, although their UIDs
// and SIDs are equal.
func TestServerInheritsUsers(t *testing.T) {
	g := newFilesGroup(t, types.Properties{"Name": "FILES"})
	g.share.Providers = append(g.share.Providers, g.server.Providers[0])
	passwd := filepath.Join(g.Dir, "passwd")
	tooltest.Shell(t, "cp /etc/passwd %s; mount --bind %[1]s /etc/passwd; mount -t tmpfs none /var/lib/samba", passwd)
	defer tooltest.Shell(t, "umount /etc/passwd /var/lib/samba")
	becomeNodeOf := func(user string) {
		tooltest.Shell(t, `printf 'root:x:0:0:::\nnobody:x:65534:65534:::\n%s:x:1500:1500:::\n' >%s
rm -rf /var/lib/samba/private; mkdir -p /var/lib/samba/private /run/samba; printf 'old\nold\n' | pdbedit -s /dev/null -a -t -u %[1]s`, user, passwd)
	}
	becomeNodeOf("carol")
	g.online()
	g.smb("carol%wrong", "ls", "LOGON_FAILURE")
	g.ask(fileserver.RemoveUser, "alice", "has no user")
	restored := filepath.Join(g.point, fileserver.StateDir, "accounts.json")
	tooltest.Shell(t, "echo {} >%s", restored)
	g.ask(fileserver.AddUser, "alice%new", "has appeared")
	tooltest.Shell(t, "rm %s", restored)
	g.ask(fileserver.AddUser, "alice%new", "")
	g.smb("carol%old", "put /etc/group hers", "")
	g.offline()
	becomeNodeOf("dave")
	g.online()
	g.smb("alice%new", "put /etc/group hers", "")
	g.smb("carol%old", "put /etc/group again", "")
	g.smb("dave%old", "put /etc/group his", "")
	if got := tooltest.Shell(t, "cd %s/docs; stat -c %%u hers again his | xargs", g.point); !strings.HasPrefix(got, "1500 1500 20") {
		t.Errorf("the owners are %s", got)
	}
	g.ask(fileserver.RemoveUser, "dave", "")
	g.offline()
	g.online()
	g.smb("dave%old", "put /etc/group his", "ACCESS_DENIED")
	g.offline()
}
