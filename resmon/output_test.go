//go:build system || long

package resmon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/output"
	"clusd/resmon/guard"
)

func keepOutput(o *Options) { o.OutputDir = filepath.Join(o.Dir, "output") }

// shellApp is the Generic Application "app", which runs a shell command.
func shellApp(command string) Resource {
	return Resource{ID: "app", Name: "app", Type: "Generic Application", Properties: Properties{"CommandLine": "/bin/sh -c '" + command + "'"}}
}

// shellScript is a Generic Script with the given cases. It implements no other verbs.
func (n *node) shellScript(id, cases string) Resource {
	path := filepath.Join(n.dir, id+".sh")
	if err := os.WriteFile(path, []byte("#!/bin/sh\ncd "+n.dir+"\ncase $1 in\n"+cases+"\n*) exit 3 ;;\nesac\n"), 0o700); err != nil {
		n.t.Fatal(err)
	}
	return Resource{ID: id, Name: id, Type: "Generic Script", Properties: Properties{"ScriptFilepath": path}, LooksAlive: time.Hour, IsAlive: time.Hour}
}

// awaitOutput waits until the stored output of a resource has a line, and returns all lines in the
// form "source: text".
func awaitOutput(t *testing.T, m *Monitor, id, want string) (lines []string) {
	t.Helper()
	var q output.Query
	until(t, "the output has "+want, func() (string, bool) {
		page, err := m.Output(t.Context(), id, q)
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range page.Lines {
			lines = append(lines, l.Source+": "+l.Text)
		}
		q.From = page.Next
		return fmt.Sprint(lines[max(0, len(lines)-5):], page.Problem), slices.Contains(lines, want)
	})
	return lines
}

// failure runs a resource until it fails, during its start or later, and returns the reason.
func (n *node) failure(r Resource) string {
	n.t.Helper()
	if e := n.end(Online, r); e.Kind == OnlineFailed {
		return e.Reason
	}
	return n.wait("the failure", func(e Event) bool { return e.Kind == Failed && e.Resource == r.ID }).Reason
}

func (n *node) touch(name string) {
	if err := os.WriteFile(filepath.Join(n.dir, name), nil, 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) awaitFile(name string) {
	n.t.Helper()
	until(n.t, name+" exists", func() (string, bool) {
		_, err := os.Stat(filepath.Join(n.dir, name))
		return "", err == nil
	})
}

func TestOutputOfFailures(t *testing.T) {
	n := newNode(t, keepOutput)
	r := shellApp(`echo reading; printf "\033[1mB\374ro\r\n" >/dev/stderr; printf "no line end"; exit 3`)
	const reason = `the program ended with exit status 3; last output: "reading", "\x1b[1mB\xfcro", "no line end"`
	for range 2 { // a run does not quote the one before
		if got := n.failure(r); got != reason {
			t.Errorf("reason %s, want %s", got, reason)
		}
	}
	want := []string{"program: reading", `program: \x1b[1mB\xfcro`, "program: no line end"}
	if got := awaitOutput(t, n.Monitor, "app", want[2]); !slices.Equal(got[:3], want) {
		t.Errorf("output %q, want %q", got, want)
	}

	r = n.shellScript("script", `online) echo "progress: half"; echo first; printf 'B\374ro\n'; exit 1 ;; isalive) exit 1 ;;`)
	if got := n.failure(r); got != `online: ended with exit status 1: B?ro; last output: "first", "B\xfcro"` {
		t.Errorf("reason %s", got)
	}
	awaitOutput(t, n.Monitor, "script", "online: first")

	if err := n.PruneOutput(func([]string) ([]string, error) { return []string{"script"}, nil }); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(n.dir, "output", "*")); len(left) != 1 || filepath.Base(left[0]) != "app" {
		t.Errorf("after pruning: %q", left)
	}
}

// A program that has dropped its privileges can open its standard error by name.
func TestOutputOfOtherUser(t *testing.T) {
	n := newNode(t, keepOutput)
	r := shellApp(`exec setpriv --reuid=65534 --regid=65534 --clear-groups sh -c "echo by name >/dev/stderr"`)
	if got := n.failure(r); !strings.HasSuffix(got, `status 0; last output: "by name"`) {
		t.Errorf("reason %s", got)
	}
}

// A program that writes far more than is kept does not wait, and its last line is kept.
func TestChattyProgram(t *testing.T) {
	n := newNode(t, keepOutput)
	// At the rate at which output is kept, this would take half an hour.
	if got := n.failure(shellApp(`yes | head -c 128M; echo the end; exit 1`)); !strings.HasSuffix(got, `"y", "the end"`) {
		t.Errorf("reason %s", got)
	}
	lines := awaitOutput(t, n.Monitor, "app", "program: the end")
	if !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, "clusd: skipped ") }) {
		t.Errorf("%d lines, and no notice of the others", len(lines))
	}
}

// A disk that does not answer delays no program and no command. A FIFO without a reader stands in
// for it.
func TestOutputWhileDiskStalls(t *testing.T) {
	n := newNode(t, keepOutput)
	stalled := filepath.Join(n.dir, "output", "app", "1.log")
	if err := os.MkdirAll(filepath.Dir(stalled), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(stalled, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 8 { // more than the host can hold
		if got := n.failure(shellApp(`seq 100000; exit 1`)); !strings.HasSuffix(got, `"99999", "100000"`) {
			t.Fatalf("reason %s", got)
		}
	}
	if err := n.StopAll(t.Context()); err != nil {
		t.Error(err)
	}
	if err := os.Rename(stalled, stalled+".old"); err != nil {
		t.Fatal(err)
	}
	if f, err := os.OpenFile(stalled+".old", os.O_RDONLY|unix.O_NONBLOCK, 0); err == nil { // ends the wait
		f.Close()
	}
}

// The processes that a dead host leaves get no SIGPIPE, and can write as much as they need to stop.
func TestOutputAfterHostDeath(t *testing.T) {
	n := newNode(t, keepOutput)
	r := n.shellScript("script", `
online) (trap 'seq 100000 && echo saved && touch saved; exit' TERM; touch ready; while sleep 0.01; do echo tick; done) & echo $! >pid ;;
isalive) test -e pid ;;
terminate) kill $(cat pid); until test -e saved; do sleep 0.01; done; rm pid ;;`)
	host := n.run(Online, r, Onlined).Host
	n.awaitFile("ready")
	if err := unix.Kill(host, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if e := n.wait("the failure", func(e Event) bool { return e.Kind == Failed }); !e.Proved {
		t.Errorf("%+v", e)
	}
	awaitOutput(t, n.Monitor, "script", "leftover: saved")
}

// What a program writes while clusd is replaced is stored by the next one.
func TestOutputAcrossReload(t *testing.T) {
	n := &node{t: t, dir: shortDir(t)}
	o := Options{Dir: n.dir, Types: testTypes(), Adopt: true}
	keepOutput(&o)
	start := func() {
		var err error
		if n.Monitor, err = Start(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		n.Lease(1, guard.Now()+int64(time.Hour))
	}
	start()
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	n.run(Online, shellApp("cd "+n.dir+"; until test -e go; do sleep 0.01; done; seq 3; touch written; exec sleep 1000"), Onlined)
	if err := n.Detach(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.touch("go")
	n.awaitFile("written")
	start()
	if got := awaitOutput(t, n.Monitor, "app", "program: 3"); len(got) != 3 {
		t.Errorf("output %q", got)
	}
}

// A failed IsAlive counts, whether it follows Online at once or the configuration changes while it
// runs.
func TestFailedIsAliveCounts(t *testing.T) {
	n := newNode(t, nil)
	r := n.shellScript("first", `online) ;; isalive) exit 1 ;;`)
	if e := n.run(Online, r, OnlineFailed); e.Reason != "isalive: ended with exit status 1" || !e.Proved {
		t.Errorf("%+v", e)
	}

	r = n.shellScript("second", `
online) sleep 1000 & ;;
isalive) mkdir checking || exit 1; until test -e go; do sleep 0.01; done; exit 1 ;;`)
	r.IsAlive = 200 * time.Millisecond
	n.run(Online, r, Onlined)
	n.awaitFile("checking")
	r.IsAlive = 1000 * time.Hour
	n.run(Configure, r, Configured)
	n.touch("go")
	n.wait("the failure", func(e Event) bool { return e.Kind == Failed && e.Resource == r.ID })
}

func TestStartErrorsNameTheCause(t *testing.T) {
	n := newNode(t, nil)
	for i, c := range []struct{ text, want string }{
		{"#!/bin/sh\r\nexit 0\r\n", "ends in CR"},
		{"\xef\xbb\xbf#!/bin/sh\n", "byte order mark"},
		{"#! /opt/none/bash -e\n", `its interpreter is not installed ("/opt/none/bash")`},
		{"exit 0\n", "does not start with a line such as #!/bin/sh"},
	} {
		script := n.shellScript(fmt.Sprint("script", i), "")
		path := script.Properties.Text("ScriptFilepath")
		if err := os.WriteFile(path, []byte(c.text), 0); err != nil {
			t.Fatal(err)
		}
		application := app(fmt.Sprint("app", i))
		application.Properties["CommandLine"] = path
		for _, r := range []Resource{script, application} {
			if got := n.failure(r); !strings.Contains(got, c.want) {
				t.Errorf("%s %q: %s", r.Type, c.text, got)
			}
		}
	}
}
