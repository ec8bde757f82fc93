package agent

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

// These tests need no DRBD. conformance/vm runs the type with the real module.

// recorder is an Env that keeps the node's attributes.
type recorder struct {
	instanceEnv
	keeper
}

type keeper struct {
	types.RecordKeeper
	attributes map[string]*string
}

func (*recorder) Progress(string)                    {}
func (*recorder) Status(string, uint64)              {}
func (r *recorder) RecordKeeper() types.RecordKeeper { return &r.keeper }

func (k *keeper) SetAttributes(_ context.Context, _ string, values map[string]*string) error {
	k.attributes = values
	return nil
}

func instanceResource() types.Resource {
	return types.Resource{Node: "NODE2", Clone: &types.Clone{Name: "Data", PromotedMax: 1}, Properties: types.Properties{
		"Devices": []string{"NODE1=/dev/a", "node2=/dev/b"}, "Size": uint64(1 << 30), "Secret": "s",
	}}
}

func TestConfig(t *testing.T) {
	if c, err := configOf(instanceResource()); err != nil || c.layout.Path != "/dev/b" || c.peer != "node1" || c.port != drbd.FirstPort {
		t.Errorf("got %+v, %v", c, err)
	}
	for name, value := range map[string]any{
		"Devices": []string{"NODE1=/dev/a", "NODE3=/dev/b"}, "Addresses": []string{"NODE1=x", "NODE2=y"},
		"Adopt": `r0" { handlers`, "FileSystem": "ntfs", "Size": uint64(0), "Secret": "",
	} {
		r := instanceResource()
		r.Properties[name] = value
		if _, err := configOf(r); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s=%v: %v", name, value, err)
		}
	}
}

// asked returns a supervisor whose role waits for an answer, and the result of that role's Online.
func asked(t *testing.T, standing rule.Standing) (*supervisor, *recorder, <-chan error) {
	t.Helper()
	c, _ := configOf(instanceResource())
	env, result := &recorder{}, make(chan error, 1)
	s := &supervisor{
		env: env, run: runDirectory{directory(t.TempDir()), linux{}}, log: func(string) {}, config: c, view: &types.CloneView{},
		disk: newDisk(linux{}, c.layout), record: rule.Record{Copies: [2]rule.Copy{{Standing: standing}, {Standing: rule.Current}}},
		facts: rule.Facts{Wanted: true, Status: rule.Status{Disk: rule.DiskUpToDate}},
	}
	go func() { result <- (&role{env, s.run}).Online(t.Context()) }()
	for s.run.phase() != wanted {
		s.run.pause(t.Context(), tick/10)
	}
	return s, env, result
}

func TestRoleIsGrantedAfterFormatting(t *testing.T) {
	s, _, result := asked(t, rule.Current)
	s.facts.Primary, s.record.Unformatted = true, true
	if err := s.conclude(t.Context(), nil); err != nil || s.run.phase() != wanted {
		t.Fatalf("an unformatted disk has the phase %q: %v", s.run.phase(), err)
	}
	s.record.Unformatted = false
	if err := errors.Join(s.conclude(t.Context(), nil), <-result); err != nil {
		t.Error(err)
	}
}

func TestRefusedRoleHasNoScore(t *testing.T) {
	for want, standing := range map[string]rule.Standing{"only NODE1 has": rule.Behind, "permission denied": rule.Current} {
		s, env, result := asked(t, standing)
		for range maxFailedPromotions {
			if s.run.phase() != wanted {
				break
			}
			if err := s.conclude(t.Context(), os.ErrPermission); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-result; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", standing, err)
		}
		if env.attributes["master-data"] != nil || env.attributes["objection-data"] == nil {
			t.Errorf("%s: the attributes are %v", standing, env.attributes)
		}
	}
}

func TestEndedRoleIsNotGranted(t *testing.T) {
	s, _, result := asked(t, rule.Current)
	s.facts.Primary = true
	if err := errors.Join(s.run.endRole(t.Context(), true), s.conclude(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err == nil || s.run.phase() != "" {
		t.Errorf("the role has the phase %q: %v", s.run.phase(), err)
	}
}

func TestClaimFile(t *testing.T) {
	d := directory(filepath.Join(t.TempDir(), "instance"))
	want := &claim{Layout: drbddev.Layout{Path: "/dev/b", Minor: 7}, Addresses: []netip.Addr{groupAddress}}
	if err := errors.Join(d.create(), d.writeClaim(want)); err != nil {
		t.Fatal(err)
	}
	if got, err := d.loadClaim(); err != nil || got.Layout != want.Layout || !slices.Equal(got.Addresses, want.Addresses) {
		t.Errorf("got %+v, %v", got, err)
	}
	if err := d.write(claimFile, []byte("{")); err != nil {
		t.Fatal(err)
	}
	if got, err := d.loadClaim(); err == nil {
		t.Errorf("a damaged claim is read as %+v", got)
	}
	if err := d.removeAll(); err != nil {
		t.Fatal(err)
	}
	if got, err := d.loadClaim(); got != nil || err != nil {
		t.Errorf("after the removal: got %+v, %v", got, err)
	}
}
