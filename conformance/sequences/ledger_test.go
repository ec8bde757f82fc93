package sequences

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
)

// This file checks what clients read against what they have written.

// values is the part of a client's session that the ledger uses.
type values interface {
	SetValue(key, name string, data []byte) error
	ReadBatch(key string, names []string) ([][]byte, error)
}

// ledger writes values to one key, each once and with a content of its own. A value is
// certain once its write was acknowledged or a read has returned it. Every read that begins after
// that must return it. A write without an answer may take effect at any time. The ledger is safe
// for concurrent use.
type ledger struct {
	key string

	mu       sync.Mutex // guards what follows
	begun    int        // the number of writes; value i is that of write i
	certain  []int      // in the order in which they became certain
	evidence map[int]string
	broken   error // the first violation
}

func newLedger(key string) *ledger { return &ledger{key: key, evidence: map[int]string{}} }

func valueName(i int) string { return fmt.Sprint("v", i) }

// content returns the data of a value. Every eighth needs several packets.
func content(i int) []byte {
	data := []byte(valueName(i))
	if i%8 == 7 {
		return bytes.Repeat(data, 3000/len(data))
	}
	return data
}

func clock() string { return time.Now().Format(rig.ClockFormat) }

// confirm records why a value is certain. l.mu is held.
func (l *ledger) confirm(i int, how, node string) {
	if l.evidence[i] == "" {
		l.evidence[i] = fmt.Sprintf("%s by %s at %s", how, node, clock())
		l.certain = append(l.certain, i)
	}
}

// write writes a new value through a node.
func (l *ledger) write(s values, node string) error {
	l.mu.Lock()
	i := l.begun
	l.begun++
	l.mu.Unlock()
	if err := s.SetValue(l.key, valueName(i), content(i)); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirm(i, "acknowledged", node)
	return nil
}

// readSome reads the newest values, which a stale node would lack, and one older value.
func (l *ledger) readSome(s values, node string) error {
	const newest = 4
	l.mu.Lock()
	list := slices.Clone(l.certain[max(0, len(l.certain)-newest):])
	if len(l.certain) > 0 {
		list = append(list, l.certain[rand.IntN(len(l.certain))])
	}
	for i := max(0, l.begun-newest); i <= l.begun; i++ {
		list = append(list, i)
	}
	l.mu.Unlock()
	return l.read(s, node, list)
}

// readAll reads every certain value.
func (l *ledger) readAll(s values, node string) error {
	const batch = 200
	l.mu.Lock()
	all := slices.Clone(l.certain)
	l.mu.Unlock()
	for list := range slices.Chunk(all, batch) {
		if err := l.read(s, node, list); err != nil {
			return err
		}
	}
	return nil
}

// read returns the error of the call. It records a wrong answer for check.
func (l *ledger) read(s values, node string, list []int) error {
	names, evidence := make([]string, len(list)), make([]string, len(list))
	l.mu.Lock()
	for k, i := range list {
		names[k], evidence[k] = valueName(i), l.evidence[i]
	}
	l.mu.Unlock()
	got, err := s.ReadBatch(l.key, names)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, i := range list {
		switch {
		case bytes.Equal(got[k], content(i)):
			l.confirm(i, "returned", node)
		case l.broken != nil:
		case got[k] != nil:
			l.broken = fmt.Errorf("%s returned %q for the value %s at %s", node, got[k], names[k], clock())
		case evidence[k] != "":
			l.broken = fmt.Errorf("%s lacked the value %s at %s, which was %s", node, names[k], clock(), evidence[k])
		}
	}
	return nil
}

// check returns the number of certain values, and the first wrong answer.
func (l *ledger) check() (certain int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.certain), l.broken
}

// replica is a database that a test can damage.
type replica struct {
	data   map[string][]byte
	silent bool // it applies a write, but does not answer
}

func (r *replica) SetValue(_, name string, data []byte) error {
	r.data[name] = data
	if r.silent {
		return errors.New("no answer")
	}
	return nil
}

func (r *replica) ReadBatch(_ string, names []string) (list [][]byte, _ error) {
	for _, name := range names {
		list = append(list, r.data[name])
	}
	return list, nil
}

func TestLedger(t *testing.T) {
	for _, tt := range []struct {
		name         string
		silent, read bool // the writes get no answer; a client reads before the damage
		damage       func(data map[string][]byte)
		want         string
	}{
		{"all is kept", false, true, func(map[string][]byte) {}, ""},
		{"a write without an answer is lost", true, false, func(data map[string][]byte) { clear(data) }, ""},
		{"an old write is lost", false, false, func(data map[string][]byte) { delete(data, "v1") }, "was acknowledged by A"},
		{"a read goes back in time", true, true, func(data map[string][]byte) { delete(data, "v499") }, "was returned by B"},
		{"a value changes", false, false, func(data map[string][]byte) { data["v300"] = []byte("x") }, `returned "x"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l, r := newLedger("key"), &replica{map[string][]byte{}, tt.silent}
			for range 500 {
				if err := l.write(r, "A"); (err != nil) != tt.silent {
					t.Fatalf("write: %v", err)
				}
			}
			if tt.read {
				expect(t, l.readSome(r, "B"), "")
			}
			tt.damage(r.data)
			expect(t, errors.Join(l.readSome(r, "C"), l.readAll(r, "C")), "")
			_, err := l.check()
			expect(t, err, tt.want)
		})
	}
}
