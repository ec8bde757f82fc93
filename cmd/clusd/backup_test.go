//go:build system || long

package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

func (m *machine) wantBackupState(want string) {
	m.t.Helper()
	if got := m.do("backup", "state"); got != want+"\n" {
		m.t.Errorf("the state is %q, want %q", got, want)
	}
}

func (m *machine) appendConfig(text string) {
	m.t.Helper()
	if err := os.WriteFile(m.config, []byte(testnode.ReadFile(m.t, m.config)+text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// awaitBackup polls until done returns true.
func awaitBackup(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for limit := time.Now().Add(time.Minute); !done(); <-tick.C {
		if time.Now().After(limit) {
			t.Fatalf("timeout: %s", what)
		}
	}
}

func readBackup(t *testing.T, path string) *archive.Archive {
	t.Helper()
	a, err := archive.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// A node is backed up while it runs and after it has stopped, and the archives give a resource's
// files back.
func TestBackupOnNode(t *testing.T) {
	m, out := newMachine(t, "n1", testnode.Address(91)), t.TempDir()
	fails := func(code int, message string, args ...string) {
		t.Helper()
		wantFailure(t, code, message, slices.Concat([]string{"backup"}, args, []string{"--config", m.config})...)
	}
	m.wantBackupState("1 not configured")
	fails(exit.Database, ".*no cluster database there.*", "create", out, "--local")
	m.do("form", "--name", "c1", "--timing", "fast")
	m.wantBackupState("3 not running")
	settings, started := filepath.Join(t.TempDir(), "settings"), filepath.Join(out, "started")
	if err := os.WriteFile(settings, []byte("a secret"), 0o640); err != nil {
		t.Fatal(err)
	}
	m.application(`/bin/sh -c "touch ` + started + `; exec sleep 1000"`)
	m.change(func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\r\`+schema.KeyRegSync, nil)
		return errors.Join(err, tx.SetString(key, "00000001", settings))
	})
	m.start("run")
	m.until(`(?s)N1: active,.*\nno recovery recipient: `)
	m.do("status", "--active") // the remark is no failure
	m.wantBackupState("19 running, cluster C1, serving")
	awaitBackup(t, "the resource starts", func() bool { _, err := os.Stat(started); return err == nil })

	online := filepath.Join(out, "online.clusbak")
	m.do("backup", "create", online)
	m.do("backup", "create", online) // replaces it
	if a := readBackup(t, online); a.Manifest.Local || a.Manifest.Program != testVersion || string(a.Member(archive.MemberWriter)) != m.do("backup", "writer") {
		t.Errorf("got %+v", a.Manifest)
	}
	if _, err := archive.Verify([]byte(m.do("backup", "create", "-"))); err != nil {
		t.Errorf("standard output: %v", err)
	}
	m.do("backup", "prepare")
	readBackup(t, filepath.Join(m.dir, "backup", "current.clusbak"))
	fails(exit.Failure, `.*/settings exists, and only regular files named \*.clusbak are replaced`, "create", settings)
	fails(exit.Failure, `write to .*/absent: no such file or directory`, "create", filepath.Join(out, "absent", "x.clusbak"))
	fails(exit.Database, `.*the cluster has no recovery recipient.*`, "create", out, "--node-files")

	_ = m.cmd.Process.Signal(syscall.SIGTERM)
	m.wait(m.done)
	fails(exit.Access, `N1 is not running: .*--local.*`, "create", out)
	identity := m.addRecipient()
	stopped := regexp.MustCompile(`^wrote (.*): cluster C1 `).FindStringSubmatch(m.do("backup", "create", out, "--local", "--node-files"))[1]
	m.checkNodeFiles(readBackup(t, stopped), identity)

	for i, file := range []string{online, stopped} {
		to := filepath.Join(out, "files"+string(rune('0'+i)))
		m.do("backup", "files", file, "R", to)
		info, statErr := os.Stat(to + settings)
		if statErr != nil || info.Mode() != 0o640 || testnode.ReadFile(t, to+settings) != "a secret" {
			t.Errorf("the file from %s: %v, %v", file, info, statErr)
		}
	}
	fails(exit.Failure, `mkdir .*: file exists`, "files", stopped, "r", out)
	fails(exit.Failure, `the archive has no resource "x"`, "files", stopped, "x", out+"/x")
	fails(exit.Failure, `the archive has no checkpointed files of resource "Cluster Name"`, "files", stopped, "Cluster Name", out+"/x")
	other, _ := formedNode(t, testnode.Address(92))
	wantFailure(t, exit.Failure, `the backup is of another cluster.*`, "backup", "files", stopped, "r", out+"/x", "--config", other)
}

// addRecipient gives a stopped cluster a recovery recipient.
func (m *machine) addRecipient() age.Identity {
	m.t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		m.t.Fatal(err)
	}
	recipients := []string{identity.Recipient().String()}
	m.change(func(tx *registry.Tx) error { return clusdb.SetBackupRecipients(tx, recipients) })
	return identity
}

func (m *machine) checkNodeFiles(a *archive.Archive, identity age.Identity) {
	m.t.Helper()
	data, err := a.Decrypt(archive.MemberNode, identity)
	if err != nil || !a.Manifest.Local {
		m.t.Fatalf("%+v: %v", a.Manifest, err)
	}
	r := tar.NewReader(bytes.NewReader(data))
	for _, want := range [][2]string{{"clusd.yaml", m.config}, {"users.json", filepath.Join(m.dir, "users.json")}} {
		h, nextErr := r.Next()
		content, _ := io.ReadAll(r)
		if nextErr != nil || h.Name != want[0] || string(content) != testnode.ReadFile(m.t, want[1]) {
			m.t.Errorf("%s: %v, %q, %v", want[0], h, content, nextErr)
		}
	}
}

// A running node replaces its scheduled archives, and reports them in its metrics.
func TestScheduledBackups(t *testing.T) {
	m, dir := newMachine(t, "n1", testnode.Address(93)), t.TempDir()
	m.appendConfig("backup: {every: 1s, keep: 1, dir: " + dir + "}\nmetrics: {listen: " + m.address + ":3345}\n")
	m.do("form", "--name", "c1")
	identity := m.addRecipient()
	m.start("run")
	var first string
	awaitBackup(t, "a second archive replaces the first", func() bool {
		files, _ := filepath.Glob(dir + "/C1-*.N1-*.clusbak")
		if first == "" && len(files) > 0 {
			first = files[0]
		}
		if len(files) != 1 || files[0] == first {
			return false
		}
		a, err := archive.ReadFile(files[0])
		if err == nil {
			_, err = a.Key(identity)
		}
		return err == nil
	})
	if out := m.do("status"); strings.Contains(out, "recipient") {
		t.Errorf("status asks for a recipient, although there is one:\n%s", out)
	}
	resp, err := http.Get("http://" + m.address + ":3345/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	for _, want := range []string{`interval_seconds 1\n`, `last_success_timestamp_seconds \d\.\d+e\+09\n`, `last_size_bytes [1-9]`} {
		if !regexp.MustCompile(`\nclusd_backup_` + want).Match(text) {
			t.Errorf("no metric matches %s: %v", want, err)
		}
	}
}

// A backup does not take the space that the database needs.
func TestBackupLeavesTheReserve(t *testing.T) {
	need.Root(t, "to mount")
	need.Programs(t, "unshare", "mount")
	config, dir := testNode(t, testnode.Address(94))
	const script = `set -e; mkdir "$2"; mount -t tmpfs -o size=700m,mode=700 none "$2"; "$0" form --name c1 --config "$1"
mount -o remount,size=500m "$2"; "$0" backup create "$3" --local --config "$1"; "$0" backup prepare --local --config "$1" || ls -A "$2/backup"`
	elsewhere := t.TempDir()
	out, err := exec.Command("unshare", "--mount", "sh", "-c", script, program, config, dir, elsewhere).CombinedOutput()
	if want := `(?s)wrote ` + elsewhere + `.*\nclusd: no room for a backup .* 512 MiB must stay free; [^\n]*\n$`; err != nil || !regexp.MustCompile(want).Match(out) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestBackupWriter(t *testing.T) {
	m := newMachine(t, "n1", testnode.Address(1))
	m.dir = "/srv/a&b[1]"
	if err := os.WriteFile(m.config, []byte(testnode.MinimalConfig+"dir: '"+m.dir+"'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var w backup.Writer
	if err := json.Unmarshal([]byte(m.do("backup", "writer", "-o", "json")), &w); err != nil || w.Name != "Cluster Database" || !w.AuthoritativeRestore {
		t.Errorf("got %+v, %v", w, err)
	}
	var doc struct {
		Identification struct {
			ID string `xml:"writerId,attr"`
		} `xml:"IDENTIFICATION"`
		Files []struct {
			Path string `xml:"path,attr"`
		} `xml:"BACKUP_LOCATIONS>FILE_GROUP>FILE_LIST"`
	}
	err := xml.Unmarshal([]byte(m.do("backup", "writer")), &doc)
	if err != nil || doc.Identification.ID != "41e12264-35d8-479b-8e5c-9b23d1dad37e" || len(doc.Files) != 3 || doc.Files[2].Path != m.dir {
		t.Errorf("got %+v, %v", doc, err)
	}
	includes, excludes := strings.Fields(m.do("backup", "writer", "--includes")), strings.Fields(m.do("backup", "writer", "--excludes"))
	if want := []string{m.dir + "/backup/current.clusbak", m.config, m.dir + "/users.json"}; !slices.Equal(includes, want) {
		t.Errorf("includes %q, want %q", includes, want)
	}
	for name, want := range map[string]bool{"db": true, "db.key": true, "db.evicted-1": true, "control.sock": true, "backup": false, "users.json": false} {
		got := slices.ContainsFunc(excludes, func(pattern string) bool { ok, _ := filepath.Match(pattern, m.dir+"/"+name); return ok })
		if got != want {
			t.Errorf("%s is excluded by %q: %t", name, excludes, got)
		}
	}
	wantFailure(t, exit.Usage, `--includes, --excludes and --output cannot be combined`, "backup", "writer", "--includes", "--excludes")
	wantFailure(t, exit.Usage, `--output: "yaml" is not allowed; allowed: xml, json`, "backup", "writer", "-o", "yaml")
}
