package opnums

import (
	"errors"
	"fmt"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// fill makes groups with ten resources each.
func (s *server) fill(tb testing.TB, groups int) {
	tb.Helper()
	const each, atOnce = 10, 100
	for from := 0; from < groups; from += atOnce {
		s.edit(tb, func(tx *registry.Tx) error {
			var errs []error
			object := func(container, id string) registry.KeyID {
				key, _, err := tx.CreateKey(registry.Root, container+`\`+id+`\`+schema.KeyParameters, nil)
				info, err2 := tx.Key(key)
				errs = append(errs, err, err2)
				return info.Parent
			}
			for g := from; g < min(from+atOnce, groups); g++ {
				var members []string
				for r := range each {
					id := schema.NewID()
					members = append(members, id)
					key := object(schema.KeyResources, id)
					errs = append(errs, tx.SetString(key, schema.ValName, fmt.Sprintf("resource %d of %d", r, g)),
						tx.SetString(key, schema.ValType, "Generic Service"), tx.SetDWord(key, schema.ValPersistentState, 0))
				}
				key := object(schema.KeyGroups, schema.NewID())
				errs = append(errs, tx.SetString(key, schema.ValName, fmt.Sprint("group ", g)), tx.SetStrings(key, schema.ValContains, members))
			}
			return errors.Join(append(errs, schema.Touch(tx, schema.ClassGroup), schema.Touch(tx, schema.ClassResource))...)
		})
	}
}

// BenchmarkScale has 1,000 groups and 10,000 resources, of which an engine keeps the states;
// "written" has a value of the registry changed before each call, "created" a group, which makes
// the lists of groups be read again.
func BenchmarkScale(b *testing.B) {
	s := newLiveServer(b)
	s.fill(b, 1000)
	c := s.client(administrator())
	last := must[wire.OpenGroupOut](b, c, 41, wire.OpenGroupIn{GroupName: "group 999"}).Group
	must[wire.OnlineGroupOut](b, c, 49, wire.OnlineGroupIn{Group: last}) // so the engine knows them all
	c.until(b, "the last group", last, failover.GroupOnline)
	root := rootKey(b, c)
	cluster := must[wire.OpenClusterOut](b, c, 0, wire.OpenClusterIn{}).Cluster
	r := must[wire.OpenResourceOut](b, c, 8, wire.OpenResourceIn{ResourceName: "resource 5 of 500"}).Resource
	star := registry.EncodeMultiSZ([]string{"*"})
	n := uint32(len(star))
	calls := map[string]func() uint32{
		"GetResourceState": func() uint32 {
			return must[wire.GetResourceStateOut](b, c, 12, wire.GetResourceStateIn{Resource: r}).Status
		},
		"GetGroupState": func() uint32 {
			return must[wire.GetGroupStateOut](b, c, 45, wire.GetGroupStateIn{Group: last}).Status
		},
		"OpenResource": func() uint32 {
			out := must[wire.OpenResourceOut](b, c, 8, wire.OpenResourceIn{ResourceName: "resource 7 of 700"})
			must[wire.CloseResourceOut](b, c, 11, wire.CloseResourceIn{Resource: out.Resource})
			return out.Status
		},
		"CreateEnum": func() uint32 {
			return must[wire.CreateEnumOut](b, c, 7, wire.CreateEnumIn{Type: admin.EnumCombinable}).Status
		},
		"CreateGroupEnum": func() uint32 {
			return must[wire.CreateGroupEnumOut](b, c, 143, wire.CreateGroupEnumIn{
				Cluster: cluster, Properties: star, PropertiesSize: n, RoProperties: star, RoPropertiesSize: n,
			}).Status
		},
		"CreateResourceEnum": func() uint32 {
			return must[wire.CreateResourceEnumOut](b, c, 144, wire.CreateResourceEnumIn{
				Cluster: cluster, Properties: star, PropertiesSize: n, RoProperties: star, RoPropertiesSize: n,
			}).Status
		},
	}
	i := 0
	before := map[string]func(){
		"quiet":   func() {},
		"written": func() { set(b, c, root, "v", 4, dword(1)) },
		"created": func() { i++; c.makeGroup(b, fmt.Sprint("new ", i)) },
	}
	for name, call := range calls {
		for when, prepare := range before {
			b.Run(name+"/"+when, func(b *testing.B) {
				for range b.N {
					b.StopTimer()
					prepare()
					b.StartTimer()
					if code := call(); code != 0 {
						b.Fatal(win32.Status(code))
					}
				}
			})
		}
	}
	b.Run("CreateGroup", func(b *testing.B) {
		for range b.N {
			before["created"]()
		}
	})
}

// What a call about one resource costs does not grow with their number, and what a list costs grows
// no faster. Counted in allocations, which a busy machine does not change; BenchmarkScale has the
// times.
func TestScale(t *testing.T) {
	star := registry.EncodeMultiSZ([]string{"*"})
	n := uint32(len(star))
	measure := func(groups int) (state, list float64) {
		s := newServer(t)
		s.fill(t, groups)
		c := s.client(administrator())
		r := must[wire.OpenResourceOut](t, c, 8, wire.OpenResourceIn{ResourceName: "resource 5 of 5"}).Resource
		state = testing.AllocsPerRun(100, func() { c.stateOf(t, r) })
		all := wire.CreateResourceEnumIn{Cluster: c.cluster(t), Properties: star, PropertiesSize: n, RoProperties: star, RoPropertiesSize: n}
		list = testing.AllocsPerRun(2, func() {
			wantStatus(t, "list", must[wire.CreateResourceEnumOut](t, c, 144, all).Status, 0)
		})
		return state, list
	}
	const few, times = 10, 10
	state, list := measure(few)
	stateOfMany, listOfMany := measure(few * times)
	if stateOfMany > 2*state {
		t.Errorf("GetResourceState: %v allocations among %d groups, %v among %d", state, few, stateOfMany, few*times)
	}
	if listOfMany > 2*times*list {
		t.Errorf("CreateResourceEnum: %v allocations for %d groups, %v for %d", list, few, listOfMany, few*times)
	}
	t.Logf("state %v and %v, list %v and %v", state, stateOfMany, list, listOfMany)
}
