package suite

import (
	"bytes"
	"strings"

	"clusd/opnums/wire"
)

func resourceCases() []Case {
	return []Case{
		answer("by name, in any case", func(t *T) *wire.OpenResourceIn {
			return &wire.OpenResourceIn{ResourceName: strings.ToUpper(t.known[t.res()].name)}
		}, func(t *T, _ *wire.OpenResourceIn, out *wire.OpenResourceOut) { t.opened(out.Resource) }),
		done("by id", func(t *T) *wire.OpenResourceIn { return &wire.OpenResourceIn{ResourceName: t.idOf(t.res())} }),
		refusal(5007, "unknown", func(*T) *wire.OpenResourceIn { return &wire.OpenResourceIn{ResourceName: Prefix + "none"} }),
		answer("for all", func(t *T) *wire.OpenResourceExIn {
			return &wire.OpenResourceExIn{ResourceName: t.known[t.res()].name, DesiredAccess: accessMax}
		}, func(t *T, _ *wire.OpenResourceExIn, out *wire.OpenResourceExOut) {
			t.equal("access", out.GrantedAccess, genericAll)
		}),
		answer("for reading", func(t *T) *wire.OpenResourceExIn {
			return &wire.OpenResourceExIn{ResourceName: t.known[t.res()].name, DesiredAccess: accessRead}
		}, func(t *T, _ *wire.OpenResourceExIn, out *wire.OpenResourceExOut) {
			t.equal("access", out.GrantedAccess, genericRead)
		}),
		refusal(5007, "unknown", func(*T) *wire.OpenResourceExIn {
			return &wire.OpenResourceExIn{ResourceName: Prefix + "none", DesiredAccess: accessRead}
		}),
		refusal(87, "change without read", func(t *T) *wire.OpenResourceExIn {
			return &wire.OpenResourceExIn{ResourceName: t.known[t.res()].name, DesiredAccess: accessChange}
		}),

		answer("new", func(t *T) *wire.CreateResourceIn {
			return &wire.CreateResourceIn{Group: t.group(), ResourceName: t.name("resource"), ResourceType: genericApp}
		}, func(t *T, in *wire.CreateResourceIn, out *wire.CreateResourceOut) {
			state := ask[wire.GetResourceStateOut](t, &wire.GetResourceStateIn{Resource: out.Resource})
			t.equal("state", state.State, resOffline)
			t.equal("group", state.GroupName, t.known[in.Group].name)
		}),
		refusal(87, "unknown flags", func(t *T) *wire.CreateResourceIn {
			return &wire.CreateResourceIn{Group: t.group(), ResourceName: t.name("resource"), ResourceType: genericApp, Flags: 2}
		}),
		refusal(5010, "the name of another", func(t *T) *wire.CreateResourceIn {
			g := t.group()
			return &wire.CreateResourceIn{Group: g, ResourceName: t.known[t.resIn(g)].name, ResourceType: genericApp}
		}),
		done("", func(t *T) *wire.DeleteResourceIn { return &wire.DeleteResourceIn{Resource: t.res()} }),
		refusal(5001, "another depends on it", func(t *T) *wire.DeleteResourceIn {
			_, on := t.linked()
			return &wire.DeleteResourceIn{Resource: on}
		}),
		refusal(5019, "online", func(t *T) *wire.DeleteResourceIn { return &wire.DeleteResourceIn{Resource: t.running()} }),
		answer("", func(t *T) *wire.CloseResourceIn { return &wire.CloseResourceIn{Resource: t.res()} },
			func(t *T, _ *wire.CloseResourceIn, out *wire.CloseResourceOut) {
				t.equal("the handle", out.Resource, wire.HRes{})
			}),
		answer("", func(t *T) *wire.GetResourceStateIn { return &wire.GetResourceStateIn{Resource: t.res()} },
			func(t *T, _ *wire.GetResourceStateIn, out *wire.GetResourceStateOut) {
				t.equal("state", out.State, resOffline)
				t.equal("node", out.NodeName, t.worker.run.info.Node)
			}),

		answer("", func(t *T) *wire.SetResourceNameIn {
			return &wire.SetResourceNameIn{Resource: t.res(), ResourceName: t.name("renamed")}
		}, func(t *T, in *wire.SetResourceNameIn, _ *wire.SetResourceNameOut) {
			again := ask[wire.OpenResourceOut](t, &wire.OpenResourceIn{ResourceName: in.ResourceName}).Resource
			t.equal("id under the new name", t.idOf(again), t.idOf(in.Resource))
		}),
		refusal(123, "empty", func(t *T) *wire.SetResourceNameIn { return &wire.SetResourceNameIn{Resource: t.res()} }),
		refusal(183, "that of another", func(t *T) *wire.SetResourceNameIn {
			one, other := t.pair()
			return &wire.SetResourceNameIn{Resource: one, ResourceName: t.known[other].name}
		}),
		answer("", func(t *T) *wire.GetResourceIDIn { return &wire.GetResourceIDIn{Resource: t.res()} },
			func(t *T, _ *wire.GetResourceIDIn, out *wire.GetResourceIDOut) {
				t.equal("length of the ID", len(out.ID), 36)
			}),
		answer("", func(t *T) *wire.GetResourceTypeIn { return &wire.GetResourceTypeIn{Resource: t.res()} },
			func(t *T, _ *wire.GetResourceTypeIn, out *wire.GetResourceTypeOut) {
				t.equal("type", out.ResourceType, genericApp)
			}),

		done("online", func(t *T) *wire.FailResourceIn { return &wire.FailResourceIn{Resource: t.running()} }),
		in3(refusal(5023, "offline", func(t *T) *wire.FailResourceIn { return &wire.FailResourceIn{Resource: t.res()} })),
		in2(refusal(5084, "offline", func(t *T) *wire.FailResourceIn { return &wire.FailResourceIn{Resource: t.res()} })),
		goes(resOnline, func(t *T) *wire.OnlineResourceIn { return &wire.OnlineResourceIn{Resource: t.runnable(t.group())} },
			func(in *wire.OnlineResourceIn) wire.HRes { return in.Resource }),
		goes(resOffline, func(t *T) *wire.OfflineResourceIn { return &wire.OfflineResourceIn{Resource: t.running()} },
			func(in *wire.OfflineResourceIn) wire.HRes { return in.Resource }),
		goes(resOnline, func(t *T) *wire.OnlineResourceExIn { return &wire.OnlineResourceExIn{Resource: t.runnable(t.group())} },
			func(in *wire.OnlineResourceExIn) wire.HRes { return in.Resource }),
		refusal(87, "unknown flags", func(t *T) *wire.OnlineResourceExIn {
			return &wire.OnlineResourceExIn{Resource: t.res(), OnlineFlags: 0x100}
		}),
		goes(resOffline, func(t *T) *wire.OfflineResourceExIn { return &wire.OfflineResourceExIn{Resource: t.running()} },
			func(in *wire.OfflineResourceExIn) wire.HRes { return in.Resource }),
		refusal(87, "unknown flags", func(t *T) *wire.OfflineResourceExIn {
			return &wire.OfflineResourceExIn{Resource: t.res(), OfflineFlags: 0x100}
		}),
		restart(),

		refusal(5048, "a state that there is not", func(t *T) *wire.ChangeCsvStateIn { return &wire.ChangeCsvStateIn{Resource: t.res()} }),
		refusal(5079, "no disk", func(t *T) *wire.ChangeCsvStateIn { return &wire.ChangeCsvStateIn{Resource: t.res(), State: 1} }),
		refusal(5048, "a state that there is not", func(t *T) *wire.ChangeCsvStateExIn { return &wire.ChangeCsvStateExIn{Resource: t.res()} }),
		refusal(5079, "no disk", func(t *T) *wire.ChangeCsvStateExIn { return &wire.ChangeCsvStateExIn{Resource: t.res(), State: 1} }),
		answer("all, with properties", func(t *T) *wire.CreateResourceEnumIn {
			t.res()
			names := []byte("P\x00e\x00r\x00s\x00i\x00s\x00t\x00e\x00n\x00t\x00S\x00t\x00a\x00t\x00e\x00\x00\x00\x00\x00")
			return &wire.CreateResourceEnumIn{Cluster: t.cluster(), Properties: names, PropertiesSize: uint32(len(names))}
		}, func(t *T, _ *wire.CreateResourceEnumIn, out *wire.CreateResourceEnumOut) {
			for _, e := range out.List.Entries {
				if strings.HasPrefix(e.Name, Prefix) {
					t.equal("length of the ID of "+e.Name, len(e.ID), 36)
					return
				}
			}
			t.Errorf("the new resource is not among %d", out.List.Count)
		}),
	}
}

// opened checks that a handle is not null.
func (t *T) opened(h any) { t.equal("a null handle", nullHandle(h), false) }

// goes builds a case for a method that brings a resource to a state, synchronously or not.
func goes[In any](state uint32, request func(t *T) *In, of func(*In) wire.HRes) Case {
	c := done("", request)
	c.codes = []Status{997}
	c.Run = func(t *T) {
		in := request(t)
		t.begin(in)
		t.until(of(in), state)
	}
	return c
}

// restart returns the case for RestartResource. The resource is online before and after, so the
// case checks the time of its last state change.
func restart() Case {
	c := done("", func(t *T) *wire.RestartResourceIn { return &wire.RestartResourceIn{Resource: t.running()} })
	c.codes = []Status{997}
	c.Run = func(t *T) {
		r := t.running()
		since := func() []byte {
			out, err := t.control(r, 0x01002d5d, nil, 8) // RESOURCE_GET_STATE_CHANGE_TIME
			if err != nil {
				t.Fatalf("time of the last change: %v", err)
			}
			return out.OutBuffer
		}
		before := since()
		t.begin(&wire.RestartResourceIn{Resource: r})
		t.eventually("change of state", func() bool { return !bytes.Equal(since(), before) })
		t.until(r, resOnline)
	}
	return c
}
