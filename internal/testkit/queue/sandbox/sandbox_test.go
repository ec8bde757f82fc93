//go:build system || long

package sandbox

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == InitArgument {
		os.Exit(Init(os.Args[2]))
	}
	os.Exit(m.Run())
}

// script is a job that runs shell commands in a source tree with the files a, b and dir/c.
type script struct {
	Command
	log *os.File
}

func newScript(t *testing.T, commands string) script {
	t.Helper()
	need.Root(t, "for namespaces")
	source := t.TempDir()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err == nil {
		err = os.Mkdir(source+"/dir", 0o755)
	}
	for _, name := range []string{"a", "b", "dir/c"} {
		if err == nil {
			err = os.WriteFile(filepath.Join(source, name), nil, 0o644)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	return script{Command{Args: []string{"sh", "-ec", commands}, Env: os.Environ(), Dir: source, Source: source, Watched: []string{".", "dir", "absent"}}, log}
}

func (s script) output() string {
	text, _ := os.ReadFile(s.log.Name())
	return string(text)
}

func (s script) mustRun(t *testing.T) Result {
	t.Helper()
	result, err := Run(t.Context(), s.Command, s.log)
	if err != nil {
		t.Fatal(err, s.output())
	}
	return result
}

func TestJobLeavesNothing(t *testing.T) {
	name := fmt.Sprint("sandbox-test-", os.Getpid())
	s := newScript(t, `for dir in /etc /var/lib /run /dev/shm . "$TMPDIR"; do mkdir "$dir/`+name+`"; done
		hostname `+name+`; ip link add br0 type bridge; test "$(ls /sys/class/net | grep -v -e tun -e sit -e bond | xargs)" = "br0 eth0 lo"
		ip address show lo | grep -q 127.0.0.1; grep -qx 0::/ /proc/self/cgroup
		mkdir "$(findmnt -nft cgroup2 -o TARGET)/`+name+`"
		setsid sleep 1000 &
		echo "$TMPDIR"`)
	for range 2 { // each command fails on what the first run has left
		s.mustRun(t)
	}
	if host, _ := os.Hostname(); host == name {
		t.Error("the machine has the job's name")
	}
	all, _, _ := groupNamed(fmt.Sprintf("%s%d-*", groupPrefix, os.Getpid()))
	temp := strings.Fields(s.output())[0]
	for _, pattern := range append(all.directories(), "/etc/"+name, s.Source+"/"+name, temp+"/"+name) {
		if left, _ := filepath.Glob(pattern); len(left) > 0 {
			t.Errorf("the job has left %q", left)
		}
	}
}

func TestJobsHaveDifferentProcessIDs(t *testing.T) {
	s := newScript(t, "echo $$")
	s.mustRun(t)
	s.mustRun(t)
	if ids := strings.Fields(s.output()); len(ids) != 2 || ids[0] == ids[1] {
		t.Errorf("the IDs are %q", ids)
	}
}

func TestSeesMachine(t *testing.T) {
	s := newScript(t, fmt.Sprintf("test /proc/%d/ns/cgroup -ef /proc/self/ns/cgroup; sleep 1000 & echo $!", os.Getpid()))
	s.SeesMachine = true
	s.mustRun(t)
	if line, _ := os.ReadFile("/proc/" + strings.TrimSpace(s.output()) + "/cmdline"); len(line) > 0 {
		t.Errorf("the job has left the process %q", line)
	}
}

func TestOpenedFiles(t *testing.T) {
	s := newScript(t, `cat a; unshare --mount sh -c 'mkdir /run/source; mount --bind . /run/source; cat /run/source/dir/c'
		touch "$READY"; while [ -e "$READY" ]; do sleep 0.01; done`)
	ready := filepath.Join(t.TempDir(), "ready")
	s.Env = append(s.Env, "READY="+ready)
	go func() { // another process reads b while the job runs
		testnode.Poll(t.Context(), time.Minute, func() error { _, err := os.Stat(ready); return err })
		os.ReadFile(s.Source + "/b")
		os.Remove(ready)
	}()
	if result := s.mustRun(t); !slices.Equal(result.Opened, []string{"a", "dir/c"}) || result.CPU == 0 {
		t.Errorf("the result is %+v", result)
	}
	if opened := newScript(t, "true").mustRun(t).Opened; opened == nil || len(opened) > 0 {
		t.Errorf("a job that reads nothing has opened %#v", opened)
	}
}

func TestFailedJobKeepsItsFiles(t *testing.T) {
	s := newScript(t, `touch "$TMPDIR/evidence"; mkdir dir/testdata; touch dir/testdata/input; exit 3`)
	result, err := Run(t.Context(), s.Command, s.log)
	if err == nil || !strings.Contains(err.Error(), "exit status 3") || result.Kept == "" {
		t.Fatalf("%+v, %v", result, err)
	}
	defer os.RemoveAll(result.Kept)
	for _, file := range []string{"evidence", "source/dir/testdata/input"} {
		if _, err = os.Stat(filepath.Join(result.Kept, file)); err != nil {
			t.Error(err)
		}
	}
}

// The job is cancelled while one of its processes waits for a frozen file system.
func TestCancelledJobReleasesItsDisk(t *testing.T) {
	need.Programs(t, "losetup", "mkfs.ext4", "fsfreeze")
	s := newScript(t, `cd "$TMPDIR"; truncate -s 8M disk-of-$$; mkfs.ext4 -q disk-of-$$; mkdir point
		mount "$(losetup --find --show disk-of-$$)" point; fsfreeze --freeze point
		echo disk-of-$$; touch point/file`)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		testnode.Poll(ctx, time.Minute, func() error {
			if !strings.Contains(s.output(), "disk-of-") {
				return os.ErrNotExist
			}
			return nil
		})
	}()
	if _, err := Run(ctx, s.Command, s.log); err == nil || !strings.HasPrefix(s.output(), "disk-of-") {
		t.Fatal(err, s.output())
	}
	disk := strings.Fields(s.output())[0]
	testnode.Wait(t, func() error { // the kernel unmounts after the last process has ended
		attached, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
		for _, path := range attached {
			if file, _ := os.ReadFile(path); strings.Contains(string(file), disk) {
				return fmt.Errorf("%s is %s", path, file)
			}
		}
		return nil
	})
}

func TestAbandonedGroups(t *testing.T) {
	need.Root(t, "for cgroups")
	own, err := NewGroup(true)
	if err != nil {
		t.Fatal(err)
	}
	defer own.Remove()
	const noProcess = 1<<22 + 1
	abandoned, _, _ := groupNamed(fmt.Sprintf("%s%d-1", groupPrefix, noProcess))
	if err = os.MkdirAll(abandoned.Unified+"/below", 0o755); err != nil {
		t.Fatal(err)
	}
	if err = RemoveAbandoned(); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]bool{own.Unified: true, abandoned.Unified: false} {
		if _, err = os.Stat(dir); (err == nil) != want {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
