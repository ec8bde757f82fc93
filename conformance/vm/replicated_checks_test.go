//go:build long

package vm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/api/health"
)

// snapshot is the content of both data disks at a time when nothing was writing to them.
type snapshot struct {
	at      time.Time // it must have the writes that were acknowledged before
	size    int       // of the data; DRBD's metadata follows
	primary *machine
	disks   map[*machine][]byte
}

// background are the problems that a slow host or a past fault leaves in `status` for minutes. They
// neither delay the end of a round nor count as the report of a fault.
var background = []health.Kind{
	health.Elections, health.Suspensions, health.RepeatedFailures, health.WrongClock, health.SlowDisk,
	health.PacketLoss, health.LargePacketsLost, health.UDPBlocked, health.ConnectionsBlocked,
}

// problems returns what `status` complains of.
func (s *site) problems(m *machine) ([]health.Problem, error) {
	out, err := s.ask(m, "clusctl status -o json 2>/dev/null || [ $? = 6 ]")
	var status struct{ Findings []health.Problem }
	if err = errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil {
		return nil, fmt.Errorf("status: %w: %s", err, out)
	}
	return slices.DeleteFunc(status.Findings, func(p health.Problem) bool {
		return p.Severity == health.Note || slices.Contains(background, p.Kind)
	}), nil
}

// awaitWrites waits until both clients have written.
func (s *site) awaitWrites(t *testing.T) {
	t.Helper()
	now := time.Now()
	eventually(t, func() error { return s.wroteSince(now) })
}

// wroteSince returns an error unless both clients have written since a time.
func (s *site) wroteSince(since time.Time) error {
	return errors.Join(s.wroteToSince(smbLedger, since), s.wroteToSince(nfsLedger, since))
}

// wroteToSince asks for two writes to a file, because the first may have been under way.
func (s *site) wroteToSince(file string, since time.Time) error {
	if len(s.store.writes(file, acknowledged, since)) < 2 {
		return fmt.Errorf("the client cannot write to %s", file)
	}
	return nil
}

// checkNoErrors reports each client whose writes have failed since a time. It logs their longest pauses.
func (s *site) checkNoErrors(t *testing.T, since time.Time, files ...string) {
	t.Helper()
	s.awaitWrites(t)
	for _, file := range files {
		if failed := s.store.writes(file, refused, since); len(failed) > 0 {
			t.Errorf("%d writes have failed, the first with: %s", len(failed), failed[0].Error)
		}
		t.Logf("the longest pause of %s was %v", file, s.longestPause(file, since))
	}
}

// longestPause returns the longest wait of a client for an acknowledged write since a time.
func (s *site) longestPause(file string, since time.Time) time.Duration {
	var pause time.Duration
	last := since
	for _, w := range s.store.writes(file, acknowledged, since) {
		pause = max(pause, w.at.Sub(last))
		last = w.at
	}
	return onGuestClock(pause)
}

// checkUndisturbed checks that no client has had an error since a time, and that nothing was mounted.
func (s *site) checkUndisturbed(t *testing.T, since time.Time) {
	t.Helper()
	s.checkNoErrors(t, since, slices.Sorted(maps.Keys(ledgers))...)
	for _, m := range s.machines {
		if _, mounted := m.find(eventMounted+mountPoint, since); mounted {
			t.Errorf("%s has mounted the disk again", m.name)
		}
	}
}

// awaitAlone waits until a machine serves the clients without its peer, and `status` has a problem.
func (s *site) awaitAlone(t *testing.T, m *machine) {
	t.Helper()
	eventually(t, func() error { return m.shows("ro:Primary/") })
	s.awaitDegraded(t, m)
}

// awaitDegraded waits until the clients write while `status` has a problem.
func (s *site) awaitDegraded(t *testing.T, asked *machine) {
	t.Helper()
	s.awaitWrites(t)
	eventually(t, func() error {
		problems, err := s.problems(asked)
		if err == nil && len(problems) == 0 {
			return errors.New("status reports no problem while the fault lasts")
		}
		return err
	})
	s.awaitWrites(t)
}

// heal waits until the site is whole, without helping it, and checks both disks.
func (s *site) heal(t *testing.T) {
	t.Helper()
	s.awaitWrites(t)
	var now *snapshot
	eventually(t, func() (err error) {
		now, err = s.whole(t)
		return err
	})
	s.last = now
	s.check(t, now)
}

func (s *site) inSync() error {
	const connected, current = "cs:Connected", "ds:UpToDate/UpToDate"
	return errors.Join(s.machines[0].shows(connected, current), s.machines[1].shows(connected, current))
}

// whole takes a snapshot if both copies are current, both clients write, and `status` has no problem.
// The cheap checks come first.
func (s *site) whole(t *testing.T) (*snapshot, error) {
	t.Helper()
	const lately = 2 * time.Second
	if err := errors.Join(s.inSync(), s.wroteSince(time.Now().Add(-guestTime(lately)))); err != nil {
		return nil, err
	}
	m := s.primary(t)
	if problems, err := s.problems(m); err != nil || len(problems) > 0 {
		return nil, errors.Join(err, fmt.Errorf("status reports %+v", problems))
	}
	// A frozen file system writes nothing, and has nothing in its journal.
	const freeze = "cd " + mountPoint + "; mountpoint -q .; fsfreeze"
	now := &snapshot{at: time.Now(), primary: m}
	out, err := m.tryFor(guestTime(commandLimit), "blockdev --getsize64 %s; %s --freeze .", drbd.DevicePath(dataMinor), freeze)
	if err != nil {
		return nil, fmt.Errorf("freeze the file system on %s: %w: %s", m.name, err, out)
	}
	defer m.run(t, "%s --unfreeze .", freeze)
	now.disks = s.readDisks(t)
	now.size, err = strconv.Atoi(out)
	return now, errors.Join(err, s.inSync())
}

func (s *site) readDisks(t *testing.T) map[*machine][]byte {
	t.Helper()
	all := map[*machine][]byte{}
	for _, m := range s.machines {
		all[m] = m.readDisk(t, m.data)
	}
	return all
}

// check compares the disks, and looks on each for every acknowledged record. It runs on the host, so
// no cache of a guest can stand in for a disk. The images stay with the logs.
func (s *site) check(t *testing.T, now *snapshot) {
	t.Helper()
	const block = 4096
	var different []int
	a, b := now.disks[s.machines[0]], now.disks[s.machines[1]]
	for at := 0; at < now.size; at += block {
		if end := min(at+block, now.size); !bytes.Equal(a[at:end], b[at:end]) {
			different = append(different, at/block)
		}
	}
	if n := len(different); n > 0 {
		t.Errorf("the copies differ in %d blocks, from %d to %d", n, different[0], different[n-1])
	}
	for m, content := range now.disks {
		image := s.savedImage(m)
		if err := os.WriteFile(image, content, 0o600); err != nil {
			t.Fatal(err)
		}
		for file := range ledgers {
			s.checkWrites(t, image, file, now.at)
		}
	}
}

// savedImage returns the path of a machine's disk in the last snapshot.
func (s *site) savedImage(m *machine) string { return filepath.Join(s.logs, m.name+".img") }

// debugfs runs a request on an image, and returns the output.
func debugfs(t *testing.T, image, request string) string {
	t.Helper()
	out, err := exec.Command("debugfs", "-R", request, image).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// checkFile compares a file of the last snapshot, on both disks, with the content that it must have.
func (s *site) checkFile(t *testing.T, path, want string) {
	t.Helper()
	for _, m := range s.machines {
		got := debugfs(t, s.savedImage(m), "cat "+path)
		if got == want {
			continue
		}
		at := 0
		for at < min(len(got), len(want)) && got[at] == want[at] {
			at++
		}
		t.Errorf("%s on %s has %d of %d bytes, and %.32q at byte %d", path, m.name, len(got), len(want), got[at:], at)
	}
}

// checkFileSystem checks the file system of the last snapshot, whose copies are equal.
func (s *site) checkFileSystem(t *testing.T) {
	t.Helper()
	image := filepath.Join(t.TempDir(), "image")
	host(t, "cp", s.savedImage(s.last.primary), image)
	host(t, "e2fsck", "-p", image) // it frees the deleted files that were open; any repair is a failure
	host(t, "e2fsck", "-fn", image)
}

// checkWrites reports the acknowledged writes to a file that an image lacks, each of them once.
func (s *site) checkWrites(t *testing.T, image, file string, before time.Time) {
	t.Helper()
	stored := map[string]bool{}
	for line := range strings.Lines(debugfs(t, image, "cat "+ledgers[file])) {
		stored[strings.Trim(line, "\x00\n")] = true // a failed write leaves a hole
	}
	var lost []string
	for _, w := range s.store.writes(file, acknowledged, time.Time{}) {
		if w.at.Before(before) && !stored[w.Record] && !s.lost[w.Write] {
			s.lost[w.Write] = true
			lost = append(lost, w.Record+" at "+w.at.Format(time.StampMilli))
		}
	}
	if n := len(lost); n > 0 {
		t.Errorf("%s lacks %d acknowledged writes to %s, from %s to %s", image, n, file, lost[0], lost[n-1])
	}
}

// tally says how many writes were acknowledged and lost so far.
func (s *site) tally() string {
	n := 0
	for file := range ledgers {
		n += len(s.store.writes(file, acknowledged, time.Time{}))
	}
	return fmt.Sprintf("%d of %d acknowledged writes lost", len(s.lost), n)
}

// checkAtRest stops the file server, and checks both disks and their file systems.
func (s *site) checkAtRest(t *testing.T) {
	t.Helper()
	s.node1.run(t, "clusctl group offline Files --yes --wait")
	s.check(t, &snapshot{at: time.Now(), size: s.last.size, disks: s.readDisks(t)})
	for _, m := range s.machines {
		host(t, "e2fsck", "-fn", m.image(m.data))
	}
	t.Log(s.tally())
}

// oldCopy returns a machine's disk of the last snapshot, once the clients have written for long
// enough since then that the stamp must reveal a rollback.
func (s *site) oldCopy(t *testing.T, m *machine) []byte {
	t.Helper()
	const age = 5 * time.Second
	eventually(t, func() error { return s.wroteSince(s.last.at.Add(guestTime(age))) })
	return s.last.disks[m]
}
