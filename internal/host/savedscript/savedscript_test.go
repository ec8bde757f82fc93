package savedscript

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// lab is a script whose work is the file "on" in another directory. The script learns that
// directory from a file beside it, and is careless without it.
type lab struct {
	Script
	t    *testing.T
	work string
	runs int // of the saved version
}

const careless = `#!/bin/sh
work=$(cat "$(dirname "$0")/conf")
case $1 in
check) test -e "$work/on" && ! test -e "$work/hung";;
stop) rm -f "$work/on";;
esac
`

func newLab(t *testing.T, text string) *lab {
	t.Helper()
	l := &lab{t: t, work: t.TempDir()}
	l.Script = New(t.TempDir(), "node", "id", filepath.Join(t.TempDir(), "it's a script"))
	l.write(l.Path, text)
	l.write(l.conf(), l.work)
	l.Save()
	l.write(filepath.Join(l.work, "on"), "")
	return l
}

func (l *lab) conf() string { return filepath.Join(filepath.Dir(l.Path), "conf") }

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) write(path, text string) {
	l.t.Helper()
	l.must(os.WriteFile(path, []byte(text), 0o700))
}

func (l *lab) action(verb string) Action {
	return func(ctx context.Context, v Version) error {
		if v.Saved {
			l.runs++
		}
		return exec.CommandContext(ctx, v.Path, append(v.Args, verb)...).Run()
	}
}

func (l *lab) check() (string, error) { return l.Check(l.t.Context(), l.action("check")) }

func (l *lab) stop() error { return l.Stop(l.t.Context(), l.action("check"), l.action("stop")) }

func (l *lab) running() bool {
	_, err := os.Stat(filepath.Join(l.work, "on"))
	return err == nil
}

var slips = map[string]struct {
	do     func(*lab)
	change string
}{
	"removed":      {func(l *lab) { l.must(os.Remove(l.Path)) }, "is missing"},
	"mode":         {func(l *lab) { l.must(os.Chmod(l.Path, 0o600)) }, "is not executable"},
	"syntax error": {func(l *lab) { l.write(l.Path, strings.Replace(careless, "esac", "", 1)) }, "has changed"},
	"CRLF":         {func(l *lab) { l.write(l.Path, strings.ReplaceAll(careless, "\n", "\r\n")) }, "has changed"},
	"BOM":          {func(l *lab) { l.write(l.Path, "\ufeff"+careless) }, "has changed"},
	"wrong name":   {func(l *lab) { l.write(l.Path, strings.ReplaceAll(careless, "/on", "/no")) }, "has changed"},
}

func TestSavedVersionStops(t *testing.T) {
	for name, slip := range slips {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, careless)
			slip.do(l)
			if err := l.stop(); err != nil || l.running() {
				t.Errorf("the stop: %v; it runs: %v", err, l.running())
			}
		})
	}
}

// The saved version keeps the resource alive, notices its failure, and then stops it.
func TestSavedVersionChecks(t *testing.T) {
	l := newLab(t, careless)
	for name, slip := range slips {
		l.write(l.Path, careless)
		slip.do(l)
		if change, err := l.check(); err != nil || change != slip.change {
			t.Errorf("%s: %q, %v", name, change, err)
		}
		l.must(os.RemoveAll(l.Path))
	}
	_, err := l.check()
	l.must(err)
	l.write(filepath.Join(l.work, "hung"), "")
	if _, err = l.check(); !errors.As(err, new(*exec.ExitError)) {
		t.Errorf("the check of a hung resource: %v", err)
	}
	if err = l.stop(); err != nil || l.running() {
		t.Errorf("the stop: %v; it runs: %v", err, l.running())
	}
}

// Without its other files, the saved version would report a stop that it has not done.
func TestBlindVersionProvesNothing(t *testing.T) {
	for _, trustedBefore := range []bool{false, true} {
		l := newLab(t, careless)
		if trustedBefore {
			l.must(os.Chmod(l.Path, 0o600))
			_, err := l.check()
			l.must(err)
		}
		l.must(os.RemoveAll(filepath.Dir(l.Path)))
		if err := l.stop(); err == nil {
			t.Errorf("trusted before: %v; called stopped, and it runs: %v", trustedBefore, l.running())
		}
	}
}

func TestHealthyScriptRunsAlone(t *testing.T) {
	l := newLab(t, careless)
	change, alive := l.check()
	l.write(filepath.Join(l.work, "hung"), "")
	_, hung := l.check()
	if err := errors.Join(alive, l.stop()); err != nil || hung == nil || change != "" || l.runs > 0 {
		t.Errorf("%v; hung: %v; change %q; %d runs of the saved version", err, hung, change, l.runs)
	}
	if _, err := os.Stat(l.dir); err == nil {
		t.Error("the saved version has outlasted the stop")
	}
}

// An edit of the stop applies at once. If it is a mistake, the saved version follows.
func TestEditedStop(t *testing.T) {
	broken := strings.Replace(careless, "rm -f", "false", 1)
	for _, texts := range [][2]string{{broken, careless}, {careless, broken}} {
		l := newLab(t, texts[0])
		l.write(l.Path, texts[1])
		if err := l.stop(); err != nil || l.running() {
			t.Errorf("the stop: %v; it runs: %v", err, l.running())
		}
	}
}

func TestSyntaxError(t *testing.T) {
	for text, want := range map[string]bool{
		careless: false, careless + "if": true, "#!/usr/bin/env bash\nif": true,
		"#!/usr/bin/env true\nif": false, "#!/none/sh\nif": false, "": false,
	} {
		if got := newLab(t, text).HasSyntaxError(t.Context()); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestOtherInterpreter(t *testing.T) {
	l := newLab(t, "#!/usr/bin/env true\n")
	l.must(os.Remove(l.Path))
	if change, err := l.check(); err != nil || change == "" {
		t.Errorf("%q, %v", change, err)
	}
}

func TestProgramsAreNotSaved(t *testing.T) {
	for _, text := range []string{"\x7fELF", careless + strings.Repeat("#", maxBytes)} {
		l := newLab(t, text)
		l.must(os.Remove(l.Path))
		if change := l.Change(); change != "" {
			t.Errorf("a saved version of %.10q %s", text, change)
		}
	}
}

func TestLibrary(t *testing.T) {
	l := newLab(t, careless)
	l.Library = t.TempDir()
	l.write(filepath.Join(l.Library, "functions"), "text")
	l.Save()
	if change := l.Change(); change != "" {
		t.Errorf("an untouched script %s", change)
	}
	l.must(os.RemoveAll(l.Library))
	saved, change := l.compare()
	if text, err := os.ReadFile(filepath.Join(saved.Library, "functions")); string(text) != "text" || change == "" {
		t.Errorf("%q, %v; change %q", text, err, change)
	}
}

func FuzzCommand(f *testing.F) {
	for _, seed := range []string{"#!/bin/sh", "#! /bin/bash -e \n", "#!/usr/bin/env\tbash\r\n", "\ufeff#!/bin/sh\n", "#!\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if interpreter(text) == nil {
			return
		}
		v := command(text, "/saved", "/original")
		if v.Path == "" || strings.ContainsAny(v.Path, " \t\n") || !strings.Contains(strings.Join(v.Args, " "), "/saved") {
			t.Errorf("%q gives %+v", text, v)
		}
	})
}
