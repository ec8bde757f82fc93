//go:build long

package resources

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

const firstPassword, secondPassword = "First-pa55word", "Second pa55word"

// fileServerLab is a cluster on which clusctl creates file servers.
type fileServerLab struct {
	*nodes.Cluster
	t *testing.T
}

// clusctl runs a command whose words have no spaces, with a password on its standard input.
func (l fileServerLab) clusctl(password, line string) (string, error) {
	n := l.Nodes[0]
	return nodes.Output(password+"\n", "ip", append([]string{
		"netns", "exec", n.Host.Namespace, "env", "CLUSCTL_HOST=" + n.Address(),
		"CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password, clusctl(),
	}, strings.Fields(line)...)...)
}

func (l fileServerLab) prints(line, want string) string {
	l.t.Helper()
	out, err := l.clusctl(firstPassword, line)
	if err != nil || !strings.Contains(out, want) {
		l.t.Fatalf("%s: want %q, got %v\n%s", line, want, err, out)
	}
	return out
}

func (l fileServerLab) refuses(line, want string) {
	l.t.Helper()
	if out, err := l.clusctl(firstPassword, line); err == nil || !strings.Contains(out, want) {
		l.t.Errorf("%s: want the refusal %q, got %v\n%s", line, want, err, out)
	}
}

func (l fileServerLab) calls(request, body, want string) {
	l.t.Helper()
	if err := l.Nodes[0].CallHTTP(request, body, want); err != nil {
		l.t.Fatal(err)
	}
}

// smb runs a command of smbclient as a user that no node has.
func (l fileServerLab) smb(password, input, command string) (out string, err error) {
	err = l.Network.Do(func() (failed error) {
		out, failed = nodes.Output(input, "smbclient", "-U", "nowhere%"+password, "//"+freeAddress(110)+"/docs", "-c", command)
		return failed
	})
	return out, err
}

// replaces checks the text of a file, unless old is "", and then overwrites it.
func (l fileServerLab) replaces(password, old, text string) {
	l.t.Helper()
	if old != "" {
		if out, err := l.smb(password, "", "get note -"); err != nil || !strings.Contains(out, old) {
			l.t.Fatalf("want %q, got %v\n%s", old, err, out)
		}
	}
	if out, err := l.smb(password, text, "put - note"); err != nil {
		l.t.Fatalf("write %q: %v\n%s", text, err, out)
	}
}

func freeAddress(host int) string { return nodes.Free(0, host).Addr().String() }

func createFileServer(name, disk, address string) string {
	return fmt.Sprintf("fileserver create %s --disk %s --address %s --share docs", name, disk, address)
}

func TestFileServerInOneCommand(t *testing.T) {
	image, point := sharedDisk(t, "ext4")
	spare, sparePoint := sharedDisk(t, "ext4")
	joined, joinedPoint := sharedDisk(t, "ext4")
	l := fileServerLab{nodes.Start(t, nodes.Options{OwnMounts: true, Config: nodes.HTTPConfig}), t}
	create := createFileServer("Files", image, freeAddress(110)) + " --mount " + point

	before := l.prints("resource list -o name", "") + l.prints("group list -o name", "")
	l.prints(create+" --dry-run", "would create file server Files")
	l.refuses(createFileServer("Files", image+"-missing", freeAddress(110)), "does not see it")
	l.refuses(createFileServer("Files", l.Nodes[0].Config(), freeAddress(110)), "holds no file system")
	l.refuses(createFileServer("Files", image, l.Nodes[1].Address()), l.Nodes[1].String())
	l.refuses(createFileServer(nodes.ClusterName, image, freeAddress(110)), "Cluster Name")
	l.refuses(create+" --share global", "not a valid share name")
	if after := l.prints("resource list -o name", "") + l.prints("group list -o name", ""); after != before {
		t.Fatalf("the refusals have changed\n%s\ninto\n%s", before, after)
	}

	l.prints(create, `\\`+freeAddress(110)+`\docs serves `+point+"/docs")
	l.refuses(createFileServer("Other", "Files-disk", freeAddress(111)), "has a file server already")
	l.refuses(createFileServer("Other", spare, freeAddress(110)), "IP Address "+freeAddress(110))
	l.onSpareDisk(spare, sparePoint)
	l.inGroupOfDisk(joined, joinedPoint)
	l.removeAndCreateAgain(create)
	l.userFollowsServer()
	l.recordsNoPassword()
}

// onSpareDisk uses a disk of Available Storage that is online on another node than clusctl's.
func (l fileServerLab) onSpareDisk(image, point string) {
	const group = "Available Storage"
	l.Create(l.t, nodes.Resource{Name: "spare", Group: group, Type: "Physical Disk", Properties: []string{"Device=" + image, "MountPoint=" + point}})
	l.OnlineGroup(l.t, group)
	if l.WaitOnline(l.t, group, nil) != l.Nodes[1] {
		l.Move(l.t, group, l.Nodes[1])
		l.WaitOnline(l.t, group, l.Nodes[1])
	}
	create := createFileServer("Second", "spare", freeAddress(111))
	l.refuses(create+" --mount /srv/other", "has the mount point")
	l.prints(create+" --dry-run", "would create")
	l.prints(create, `in group "Second"`)
	l.prints(`group offline Second --yes --wait`, "")
	l.refuses("fileserver user add Second bob", "is not online")
}

// inGroupOfDisk uses the HTTP API, and an offline disk that has a group.
func (l fileServerLab) inGroupOfDisk(image, point string) {
	l.Group(l.t, "Data", nodes.Resource{Name: "joined", Type: "Physical Disk", Properties: []string{"Device=" + image, "MountPoint=" + point}})
	nodes.Wait(l.t, func() error { return l.Nodes[0].CallHTTP("GET /cluster", "", "") })
	l.calls("POST /fileservers", fmt.Sprintf(`{"name":"Third","disk":"joined","address":%q,"share":"docs"}`, freeAddress(112)), `"group":"Data"`)
	l.WaitOnline(l.t, "Data", nil)
	l.calls("POST /fileservers/Third/accounts", fmt.Sprintf(`{"verb":"add user","user":"bob","password":%q}`, firstPassword), `"bob"`)
	l.calls("GET /fileservers/Data", "", `"bob"`)
	l.prints("fileserver rm Third --yes", `Group "Data" stays, with "joined".`)
	l.prints("disk show joined", "Online")
	l.prints("disk rm joined --yes", `Deleted resource "joined".`)
}

// removeAndCreateAgain removes the running server Files. Its successor has its files and users.
func (l fileServerLab) removeAndCreateAgain(create string) {
	l.prints("fileserver user add Files nowhere", "added")
	l.replaces(firstPassword, "", "before the removal")
	l.prints("fileserver list", freeAddress(110))
	l.prints("fileserver rm Files --dry-run", `resource "Files-disk", group "Files".`)
	l.prints("fileserver show Files", "docs   Online")
	l.prints("fileserver rm Files --yes", `resource "Files-disk", group "Files".`)
	l.prints(create, "serves")
	l.replaces(firstPassword, "before the removal", "after it")
	l.prints("fileserver user rm Files nowhere", "removed")
}

func (l fileServerLab) userFollowsServer() {
	t, doomed := l.t, l.Nodes[2]
	l.prints("fileserver user add Files nowhere --dry-run", "would add user")
	l.refuses("fileserver user rm Files nowhere --dry-run", "has no user")
	l.prints("fileserver user add Files nowhere", "added user nowhere")
	l.refuses("fileserver user add Files nowhere", "already")
	l.replaces(firstPassword, "", "at first")

	if l.WaitOnline(t, "Files", nil) == doomed {
		doomed = l.Nodes[1]
	}
	l.Move(t, "Files", doomed)
	l.WaitOnline(t, "Files", doomed)
	l.replaces(firstPassword, "at first", "after the move")
	if out, err := l.clusctl(secondPassword, "fileserver user passwd Files nowhere"); err != nil {
		t.Fatal(err, out)
	}

	if err := doomed.Crash(); err != nil {
		t.Fatal(err)
	}
	l.WaitGroup(t, "Files", "Offline") // without fencing, the node might still write to the disk
	l.OnlineGroup(t, "Files")
	l.WaitElsewhere(t, "Files", doomed)
	l.replaces(secondPassword, "after the move", "after the crash")
	l.replaces(secondPassword, "after the crash", "at last")
	if out, err := l.smb(firstPassword, "", "ls"); err == nil {
		t.Errorf("the old password works:\n%s", out)
	}

	if out := l.prints("fileserver user list Files", ""); !regexp.MustCompile(`^USER +UID\nnowhere +\d+\s*$`).MatchString(out) {
		t.Errorf("the list of users:\n%s", out)
	}
	l.prints("fileserver user rm Files nowhere", "removed")
	if out, err := l.smb(secondPassword, "", "ls"); err == nil {
		t.Errorf("the removed user gets in:\n%s", out)
	}
	l.prints("group offline Files --yes --wait", "")
}

// recordsNoPassword searches the logs of all nodes.
func (l fileServerLab) recordsNoPassword() {
	l.calls("GET /audit?text=nowhere", "", "add user (nowhere) on file server Files")
	for _, n := range l.Nodes {
		err := filepath.WalkDir(n.Dir, func(path string, d fs.DirEntry, failed error) error {
			if failed != nil || !d.Type().IsRegular() || path != n.LogFile() && !strings.HasPrefix(d.Name(), "trail") {
				return failed
			}
			text, failed := os.ReadFile(path)
			if bytes.Contains(text, []byte("pa55word")) {
				l.t.Errorf("%s has a password", path)
			}
			return failed
		})
		if err != nil {
			l.t.Error(err)
		}
	}
	if history := l.prints("history", ""); strings.Contains(history, "pa55word") {
		l.t.Errorf("the history has a password:\n%s", history)
	}
}
