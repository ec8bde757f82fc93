//go:build system || long

package sequences

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
)

// This file holds the applications of a cluster, and reads when they ran.

var (
	//go:embed testdata/agent
	agent string
	//go:embed testdata/estate.yaml
	manifest string
)

// Names in testdata/estate.yaml. Each also names a file of beats.
const (
	primary  = "primary"  // the group of the primary role
	instance = "instance" // the clone
	web      = "web"      // the group whose application depends on its address
)

// spare stands for the name of a copied node.
const spare = "the copy of a node"

// beatInterval returns the shortest overlap that is certain to be seen. At the quick pace, each
// instance of the clone takes 2% of a core.
func beatInterval(nodeCount int) time.Duration {
	if nodeCount > 8 {
		return 250 * time.Millisecond
	}
	return 10 * time.Millisecond
}

func groupName(number int) string { return fmt.Sprint("g", number) }

// singles lists the groups that must run on one node at a time.
func singles() []string { return []string{groupName(1), groupName(2), groupName(3), web, primary} }

// estate is the directory that holds the agents, the manifest and the beats.
type estate struct {
	dir   string
	every time.Duration    // see beatInterval
	nodes map[int64]string // names by the inode of the network namespace
	zero  int64            // the start of the sequence; see beats.BootTime
}

func newEstate(t *testing.T, every time.Duration) *estate {
	t.Helper()
	program, err := beats.Program()
	if err != nil {
		t.Fatal(err)
	}
	e := &estate{every: every, nodes: map[int64]string{}}
	if e.dir, err = os.MkdirTemp(nodes.Dir(), "estate"); err != nil { //nolint:usetesting // it must outlive the nodes
		t.Fatal(err)
	}
	write := func(path, text, application string) error {
		text = strings.NewReplacer("@BEAT@", program, "@DIR@", e.dir, "@EVERY@", every.String(),
			"@BEATS@", e.file(application), "@PRIMARY@", e.file(primary)).Replace(text)
		// A file that this process has open for writing when it forks cannot be executed.
		return nodes.Command(text, "install", "-D", "/dev/stdin", path)
	}
	err = errors.Join(write(e.ocfDir()+"/test/beat", agent, instance), write(e.dir+"/script", agent, groupName(2)),
		write(e.manifest(), manifest, ""))
	for _, name := range append(singles(), instance) {
		err = errors.Join(err, os.WriteFile(e.file(name), nil, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func (e *estate) ocfDir() string          { return filepath.Join(e.dir, "ocf") }
func (e *estate) manifest() string        { return filepath.Join(e.dir, "estate.yaml") }
func (e *estate) file(name string) string { return filepath.Join(e.dir, name+".beats") }

// now returns the time since the start of the sequence.
func (e *estate) now() time.Duration { return time.Duration(beats.BootTime() - e.zero) }

// begin starts a sequence, and forgets the runs that have ended.
func (e *estate) begin() (err error) {
	for _, name := range append(singles(), instance) {
		err = errors.Join(err, os.Truncate(e.file(name), 0))
	}
	time.Sleep(2 * e.every) // a sequence may kill the applications at once
	e.zero = beats.BootTime()
	return err
}

// runs returns the runs of an application, ordered by their first beats.
func (e *estate) runs(name string) ([]run, error) {
	list, err := beats.Runs(e.file(name))
	runs := make([]run, len(list))
	for i, r := range list {
		runs[i] = run{e.nodes[r.Namespace], time.Duration(r.First - e.zero), time.Duration(r.Last - e.zero)}
	}
	return runs, err
}

// starts returns the number of runs that began during the sequence.
func (e *estate) starts() (count int, err error) {
	for _, name := range append(singles(), instance) {
		runs, failed := e.runs(name)
		count += len(slices.DeleteFunc(runs, func(r run) bool { return r.first < 0 }))
		err = errors.Join(err, failed)
	}
	return count, err
}

// check returns an error if a group ran twice or on a copied node, or there were two primaries. If
// undisturbed is set, nothing may have been interrupted either.
func (e *estate) check(undisturbed bool) (err error) {
	for _, name := range append(singles(), instance) {
		runs, failed := e.runs(name)
		err = errors.Join(err, failed)
		if at := slices.IndexFunc(runs, func(r run) bool { return r.node == spare }); at >= 0 {
			err = errors.Join(err, fmt.Errorf("%s ran %s", name, runs[at]))
		}
		if name != instance {
			err = errors.Join(err, checkOneAtATime(name, runs))
		}
		if undisturbed {
			err = errors.Join(err, checkUninterrupted(name, runs))
		}
	}
	return err
}
