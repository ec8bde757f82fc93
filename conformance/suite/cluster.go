package suite

import (
	"slices"
	"strings"

	"clusd/opnums/wire"
)

// Access rights that are requested and granted when an object is opened ([MS-CMRP] 3.1.4.2.116).
const (
	accessRead   = 1
	accessChange = 2
	accessMax    = 0x02000000

	genericAll  uint32 = 0x10000000
	genericRead uint32 = 0x80000000
)

func clusterCases() []Case {
	node := func(t *T) string { return t.worker.run.info.Node }
	return []Case{
		answer("", func(*T) *wire.OpenClusterIn { return &wire.OpenClusterIn{} },
			func(t *T, _ *wire.OpenClusterIn, out *wire.OpenClusterOut) { t.opened(out.Cluster) }),
		answer("", func(t *T) *wire.CloseClusterIn { return &wire.CloseClusterIn{Cluster: t.cluster()} },
			func(t *T, _ *wire.CloseClusterIn, out *wire.CloseClusterOut) {
				t.equal("the handle", out.Cluster, wire.HCluster{})
			}),
		answer("for all", func(*T) *wire.OpenClusterExIn { return &wire.OpenClusterExIn{DesiredAccess: accessMax} },
			func(t *T, _ *wire.OpenClusterExIn, out *wire.OpenClusterExOut) {
				t.equal("access", out.GrantedAccess, genericAll)
			}),
		answer("for reading", func(*T) *wire.OpenClusterExIn { return &wire.OpenClusterExIn{DesiredAccess: accessRead} },
			func(t *T, _ *wire.OpenClusterExIn, out *wire.OpenClusterExOut) {
				t.equal("access", out.GrantedAccess, genericRead)
			}),
		refusal(87, "change without read", func(*T) *wire.OpenClusterExIn { return &wire.OpenClusterExIn{DesiredAccess: accessChange} }),

		refusal(5024, "the same", func(t *T) *wire.SetClusterNameIn {
			t.named()
			return &wire.SetClusterNameIn{NewClusterName: t.worker.run.info.Cluster}
		}),
		in3(refusal(5019, "another, while the name is online", func(t *T) *wire.SetClusterNameIn {
			t.named()
			return t.renames(otherName)
		})),
		in3(refusal(123, "with a blank", func(t *T) *wire.SetClusterNameIn { return t.renames("a b") })),
		in3(refusal(1743, "too long", func(t *T) *wire.SetClusterNameIn { return t.renames(strings.Repeat("a", 64)) })),
		in2(refusal(1743, "too long", func(t *T) *wire.SetClusterNameIn { return t.renames(strings.Repeat("a", 16)) })),
		in2(refusal(52, "that of a node", func(t *T) *wire.SetClusterNameIn { return t.renames(node(t)) })),
		answer("", func(*T) *wire.GetClusterNameIn { return &wire.GetClusterNameIn{} },
			func(t *T, _ *wire.GetClusterNameIn, out *wire.GetClusterNameOut) {
				t.equal("names", []string{out.ClusterName, out.NodeName}, []string{t.worker.run.info.Cluster, node(t)})
			}),
		in3(refusal(120, "not in version 3", func(*T) *wire.GetClusterVersionIn { return &wire.GetClusterVersionIn{} })),
		in2(done("", func(*T) *wire.GetClusterVersionIn { return &wire.GetClusterVersionIn{} })),
		answer("", func(*T) *wire.GetClusterVersion2In { return &wire.GetClusterVersion2In{} },
			func(t *T, _ *wire.GetClusterVersion2In, out *wire.GetClusterVersion2Out) {
				t.equal("the operational version has size 20", out.OperationalVersion != nil && out.OperationalVersion.Size == 20, true)
			}),
		in3(refusal(120, "not in version 3", func(*T) *wire.BackupClusterDatabaseIn { return &wire.BackupClusterDatabaseIn{} })),
		in2(refused("no name", func(*T) *wire.BackupClusterDatabaseIn { return &wire.BackupClusterDatabaseIn{} }, 123, 3, 87)),
		in3(refusal(120, "not in version 3", func(*T) *wire.SetServiceAccountPasswordIn { return &wire.SetServiceAccountPasswordIn{} })),
		in3(refusal(50, "reserved", func(*T) *wire.ClusterNativeUpdateControlIn { return &wire.ClusterNativeUpdateControlIn{} })),

		done("", func(*T) *wire.GetQuorumResourceIn { return &wire.GetQuorumResourceIn{} }),
		refusal(5021, "it cannot be one", func(t *T) *wire.SetQuorumResourceIn {
			return &wire.SetQuorumResourceIn{Resource: t.res(), MaxQuorumLogSize: 0x400}
		}),
		in3(refusal(5004, "offline", func(t *T) *wire.SetQuorumResourceIn {
			return &wire.SetQuorumResourceIn{Resource: t.resOf(t.group(), "File Share Witness"), MaxQuorumLogSize: 0x400}
		})),
		in2(refusal(5025, "no disk", func(t *T) *wire.SetQuorumResourceIn {
			return &wire.SetQuorumResourceIn{Resource: t.resOf(t.group(), "File Share Witness"), MaxQuorumLogSize: 0x400}
		})),
		answer("nodes", func(*T) *wire.CreateEnumIn { return &wire.CreateEnumIn{Type: 1} },
			func(t *T, _ *wire.CreateEnumIn, out *wire.CreateEnumOut) {
				t.equal("the node is among them", slices.Contains(names(out.Enum), node(t)), true)
			}),
		refusal(87, "unknown type", func(*T) *wire.CreateEnumIn { return &wire.CreateEnumIn{Type: 0x40} }),
		answer("groups", func(t *T) *wire.CreateEnumExIn {
			t.group()
			return &wire.CreateEnumExIn{Cluster: t.cluster(), Type: 8}
		}, func(t *T, _ *wire.CreateEnumExIn, out *wire.CreateEnumExOut) {
			t.equal("the new one is among them", slices.ContainsFunc(names(out.NameEnum), isOurs), true)
			t.equal("as many ids as names", len(names(out.IDEnum)), len(names(out.NameEnum)))
		}),
		refusal(87, "unknown type", func(t *T) *wire.CreateEnumExIn { return &wire.CreateEnumExIn{Cluster: t.cluster(), Type: 0x40} }),
	}
}

// named skips the case unless the cluster name is online. While it is offline, a rename succeeds.
func (t *T) named() { t.need(t.isNamed(), "an online cluster name") }

// renames returns a request to rename the cluster. The old name is restored when the case ends,
// whether the server applies the rename immediately or only stores it.
func (t *T) renames(name string) *wire.SetClusterNameIn {
	was := t.worker.run.info.Cluster
	t.cleanup(func(s *Session) error { return restoreClusterName(s, was) })
	return &wire.SetClusterNameIn{NewClusterName: name}
}

// restoreClusterName renames the cluster back to name.
func restoreClusterName(s *Session, name string) error {
	_, err := s.call(&wire.SetClusterNameIn{NewClusterName: name})
	if same(err, Status(5024)) { // stored, and takes effect later
		return nil
	}
	return err
}

// isOurs reports whether name belongs to an object that the suite created.
func isOurs(name string) bool { return strings.HasPrefix(strings.ToLower(name), Prefix) }
