package types

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// folder is a Family with changeable contents.
type folder struct {
	name  string
	kinds map[string]error // nil for a usable type
	asked int
}

func (f *folder) Find(name string) (Kind, error) {
	f.asked++
	for n, err := range f.kinds {
		if strings.EqualFold(n, name) {
			return Kind{Info: Info{Name: n, File: f.name}, Code: script{}}, err
		}
	}
	return Kind{}, ErrUnknownType
}

func (f *folder) List(context.Context) (list []Kind, err error) {
	for n, bad := range f.kinds {
		if bad != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", n, bad))
			continue
		}
		list = append(list, Kind{Info: Info{Name: n, File: f.name}, Code: script{}})
	}
	return list, err
}

func TestRegistry(t *testing.T) {
	first := &folder{"first", map[string]error{"a": nil, "broken": errors.New("does not start"), "Generic Script": nil}, 0}
	second := &folder{"second", map[string]error{"A": nil, "b": nil}, 0}
	r, err := NewRegistry(Generic(), first, second)
	if err != nil {
		t.Fatal(err)
	}
	if k, ferr := r.Find("A"); ferr != nil || k.File != "first" {
		t.Errorf("A: %v %v", k.File, ferr)
	}
	if k, ferr := r.Find("generic script"); ferr != nil || k.File != "" {
		t.Errorf("a family took over a fixed type: %v %v", k.File, ferr)
	}
	if _, ferr := r.Find("broken"); ferr == nil || errors.Is(ferr, ErrUnknownType) {
		t.Errorf("broken: %v", ferr)
	}
	if _, ferr := r.Find("c"); !errors.Is(ferr, ErrUnknownType) {
		t.Errorf("c: %v", ferr)
	}
	list, err := r.List(t.Context())
	if err == nil || !strings.Contains(err.Error(), "broken") {
		t.Errorf("the list does not tell what is broken: %v", err)
	}
	names := ""
	for _, i := range list {
		names += i.Name + ","
	}
	if names != "Generic Application,Generic Script,Generic Service,a,b," {
		t.Errorf("list: %s", names)
	}
	asked := second.asked
	if _, err := r.Find("B"); err != nil || second.asked != asked {
		t.Errorf("what was found is looked for again: %v", err)
	}
	second.name = filepath.Join(t.TempDir(), "b") // of the file that has the type
	write := func(text string) {
		if err := os.WriteFile(second.name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	_, _ = r.List(t.Context())
	asked = second.asked
	for _, text := range []string{"old", "newer"} {
		write(text)
		_, _ = r.Find("b")
		if _, err := r.Find("b"); err != nil || second.asked != asked+1 {
			t.Errorf("a changed file was looked at %d times, not once: %v", second.asked-asked, err)
		}
		asked = second.asked
	}
	delete(second.kinds, "b")
	_, _ = r.List(t.Context())
	if _, err := r.Find("b"); !errors.Is(err, ErrUnknownType) {
		t.Errorf("a type that was removed is still found: %v", err)
	}
	if _, err := NewRegistry(append(Generic(), Kind{Info: Info{Name: "generic SCRIPT"}, Code: script{}})); err == nil {
		t.Error("a fixed type twice")
	}
}

// A LONG is stored as a DWORD, and reaches the type as an int32.
func TestAdapt(t *testing.T) {
	i := Info{Name: "x", Properties: []Property{{Name: "Offset", Format: Long, Default: int32(0)}}}
	stored := Properties{"offset": uint32(0xffffffff), "Other": uint32(1)}
	got := i.Adapt(stored)
	if got.Get("Offset") != int32(-1) || got.Get("other") != uint32(1) || stored["offset"] != uint32(0xffffffff) {
		t.Errorf("%v, stored %v", got, stored)
	}
	if err := i.Validate(stored); err != nil {
		t.Error(err)
	}
}
