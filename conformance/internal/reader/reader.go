// Package reader follows the tutorial and the guides that continue it, as a person would.
package reader

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/documents"
)

// Password is what the reader types when a command asks for a password.
const Password = "Readers-own-1"

var (
	asksPassword     = regexp.MustCompile(`fileserver user add|--smtp-user`)
	databasePassword = regexp.MustCompile(`PGPASSWORD=(\S+)`)
)

// Shell runs a bash script on one machine, and returns all its output.
type Shell func(script string) (string, error)

// Reader has a shell on each machine of a page.
type Reader struct {
	Shells   map[string][]Shell // by the label of a block
	Patience time.Duration      // the limit of each wait
	Pause    time.Duration      // between two attempts

	exported string // the last export command
	secret   string // the password of the tutorial's database
}

// Steps returns the steps of a page below docs, or only those of the named sections.
func Steps(t *testing.T, page string, sections ...string) []documents.Step {
	t.Helper()
	steps, err := documents.Read("../../docs/" + page)
	if err != nil || len(steps) == 0 {
		t.Fatalf("%s has %d steps: %v", page, len(steps), err)
	}
	for _, section := range sections {
		if !slices.ContainsFunc(steps, func(s documents.Step) bool { return s.Section == section }) {
			t.Fatalf("%s has no steps in %q", page, section)
		}
	}
	return slices.DeleteFunc(steps, func(s documents.Step) bool { return sections != nil && !slices.Contains(sections, s.Section) })
}

// Follow runs steps, and compares their output with the page. It repeats a step only if the page
// says so.
func (r *Reader) Follow(t *testing.T, steps ...documents.Step) {
	t.Helper()
	for _, step := range steps {
		if step.Repeats {
			r.wait(t, func() error { return r.try(t, step) })
		} else if err := r.try(t, step); err != nil {
			t.Fatal(err)
		}
	}
}

// FollowTutorial is Follow, but also checks that the node that the reader stops has the primary,
// and that the console answers.
func (r *Reader) FollowTutorial(t *testing.T, steps []documents.Step) {
	t.Helper()
	stop := slices.IndexFunc(steps, func(s documents.Step) bool { return strings.Contains(s.Command, "systemctl stop clusd") })
	if stop < 0 {
		t.Fatal("the tutorial stops no node")
	}
	r.Follow(t, steps[:stop]...)
	r.Run(t, "clusctl clone show shop | grep -w primary | grep NODE1")
	r.Follow(t, steps[stop:]...)
	r.Run(t, "curl --insecure --fail --silent --show-error https://192.0.2.10:3347/")
}

// Run runs a script on the workstation, and returns its output. The script must succeed.
func (r *Reader) Run(t *testing.T, script string) string {
	t.Helper()
	out, err := r.Shells["WORKSTATION"][0](script)
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// Await repeats a script on the workstation until it prints want, in which "…" matches any text.
func (r *Reader) Await(t *testing.T, script, want string) {
	t.Helper()
	r.wait(t, func() error {
		out, err := r.Shells["WORKSTATION"][0](script)
		if !documents.Shown(want, out) {
			return errors.Join(fmt.Errorf("%s prints\n%s\nwant\n%s", script, out, want), err)
		}
		t.Logf("$ %s\n%s", script, out)
		return nil
	})
}

func (r *Reader) wait(t *testing.T, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(r.Patience)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(r.Pause)
	}
}

// try runs a step on all its machines at once.
func (r *Reader) try(t *testing.T, step documents.Step) error {
	t.Helper()
	shells, script, begun := r.Shells[step.Machine], r.script(step), time.Now()
	if len(shells) == 0 {
		t.Fatalf("%s: there is no machine %q", step.Page, step.Machine)
	}
	outputs, errs := make([]string, len(shells)), make([]error, len(shells))
	var wg sync.WaitGroup
	for i, shell := range shells {
		wg.Go(func() { outputs[i], errs[i] = shell(script) })
	}
	wg.Wait()
	for i, out := range outputs {
		if wrong := step.Wrong(out, errs[i]); wrong != "" {
			return errors.New(wrong)
		}
	}
	if found := databasePassword.FindStringSubmatch(outputs[0]); found != nil {
		r.secret = found[1]
	}
	t.Logf("%s (%v)$ %s%s", step.Machine, time.Since(begun).Round(time.Second), step.Command, outputs[0])
	return nil
}

// script adds to a command what the reader's terminal would: earlier exports and typed passwords.
func (r *Reader) script(step documents.Step) string {
	script := strings.ReplaceAll(step.Command, "SECRET", r.secret)
	switch {
	case step.Machine != "WORKSTATION":
		return script
	case strings.HasPrefix(script, "export "):
		r.exported = script
	case strings.HasPrefix(script, "smbclient "):
		script = "PASSWD=" + Password + " " + script
	case asksPassword.MatchString(script):
		script = "exec <<<" + Password + "\n" + script
	}
	return r.exported + script
}
