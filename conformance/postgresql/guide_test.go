//go:build long

package postgresql

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/documents"
	"clusd/conformance/nodes"
	"clusd/internal/api/timing"
)

// reader types the commands of the guide on a machine in the clients' network.
type reader struct {
	*cluster
	dir string
	env []string
}

// asTested gives a page the addresses of the test's network, and shortens its pauses.
var asTested = strings.NewReplacer("192.0.2.", "10.79.0.", "sleep 1\n", "sleep 0.1\n")

// follow runs a step, and compares its output with the page.
func (r *reader) follow(step documents.Step) (out string, err error) {
	args := append(append([]string{"-i", "-C", r.dir}, r.env...), "bash", "-c", asTested.Replace(step.Command))
	err = r.Cluster.Network.Do(func() (failed error) {
		out, failed = nodes.Output("", "env", args...)
		return failed
	})
	if wrong := step.Wrong(strings.ReplaceAll(out, "10.79.0.", "192.0.2."), err); wrong != "" {
		return out, errors.New(wrong)
	}
	return out, nil
}

// see repeats a step that changes nothing until it prints what the page shows.
func (r *reader) see(step documents.Step) {
	r.tb.Helper()
	r.await(func() error {
		out, err := r.follow(step)
		if err == nil {
			r.tb.Logf("$ %s%s", step.Command, out)
		}
		return err
	})
}

// The guide's commands create a database, and its failover loses no row.
func TestGuide(t *testing.T) {
	steps, err := documents.Read("../../docs/guides/postgresql.md")
	if err != nil || len(steps) != 6 || steps[0].Machine != "CLIENT" {
		t.Fatalf("the guide has other steps than this test expects: %+v, %v", steps, err)
	}
	create, show, write, afterwards, healed := steps[0], steps[1], steps[2], steps[3:5], steps[5]
	r := &reader{cluster: form(t, options{timing: timing.Standard}), dir: t.TempDir()}
	clusctl, err := nodes.Clusctl()
	r.check(err)
	r.env = []string{
		"PATH=" + filepath.Dir(clusctl) + ":" + debianPrograms + ":/usr/bin:/bin", "HOME=" + r.dir,
		"CLUSCTL_HOST=" + r.Members[2].Endpoint(), "CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password,
	}
	out, err := r.follow(create)
	r.check(err)
	if strings.Contains(out, "FATAL") {
		t.Errorf("a successful creation prints an error:\n%s", out)
	}
	r.env = append(r.env, regexp.MustCompile(`PGPASSWORD=\S+`).FindString(out), "PGHOST="+floating, "PGUSER=postgres")
	r.see(show)

	acknowledged := func() int {
		text, _ := os.ReadFile(r.dir + "/acknowledged") // it is missing before the first row
		return strings.Count(string(text), "\n")
	}
	written := make(chan error, 1)
	go func() {
		_, failed := r.follow(write)
		written <- failed
	}()
	err = poll(func() error {
		if acknowledged() == 0 {
			return errors.New("no row is acknowledged")
		}
		return nil
	})
	err = errors.Join(err, r.Members[0].Service.PowerOff())
	before := acknowledged()
	r.check(err, <-written)
	if after := acknowledged(); after <= before+1 { // one may have been under way
		t.Fatalf("%d rows were acknowledged before the loss of power, and %d in all", before, after)
	}
	for _, step := range afterwards {
		r.see(step)
	}
	r.check(r.Members[0].Service.Start())
	r.see(healed)
}
