package sd

import (
	"fmt"
	"slices"
	"sync"
)

// Default descriptors of a new cluster. Administrators and SYSTEM have full access, and other
// accounts have none ([MS-CMRP] 3.1.1.3).
const (
	DefaultClusterSDDL = "O:BAG:BAD:(A;;CCDCSDRCWDWO;;;BA)(A;;CCDCSDRCWDWO;;;SY)"
	DefaultKeySDDL     = "O:BAG:BAD:(A;CI;KA;;;BA)(A;CI;KA;;;SY)"
)

// DefaultKey returns the descriptor of DefaultKeySDDL, which is that of the root key. It is shared:
// do not change it.
var DefaultKey = sync.OnceValue(func() *Descriptor { return mustSDDL(DefaultKeySDDL) })

// IsDefaultKey reports whether d has the same DACL as DefaultKey.
func (d *Descriptor) IsDefaultKey() bool {
	return d != nil && d.DACL != nil && d.Control&DACLProtected == 0 &&
		slices.EqualFunc(d.DACL.ACEs, DefaultKey().DACL.ACEs, func(a, b ACE) bool { return a.Type == b.Type && a.Mask == b.Mask && a.SID == b.SID })
}

// DefaultCluster returns the descriptor of DefaultClusterSDDL. It is shared: do not change it.
var DefaultCluster = sync.OnceValue(func() *Descriptor { return mustSDDL(DefaultClusterSDDL) })

func mustSDDL(s string) *Descriptor {
	d, err := ParseSDDL(s)
	if err != nil {
		panic(fmt.Sprintf("constant %q: %v", s, err))
	}
	return d
}

// SetAccount implements CLUSCTL_CLUSTER_SET_ACCOUNT_ACCESS ([MS-CMRP] 3.1.4.3.7.21). It returns d
// without the effective entries for sid. If t is Allow or Deny, it adds one entry of that type for
// mask; any other type only deletes. Deny entries go first, which keeps the list in canonical
// order. A NULL DACL, which allows everything, becomes a list with only the new entry.
func SetAccount(d *Descriptor, sid SID, mask Mask, t ACEType) *Descriptor {
	r := *d
	r.DACL = &ACL{Revision: 2}
	if d.DACL != nil {
		r.DACL.Revision = d.DACL.Revision
		r.DACL.ACEs = slices.DeleteFunc(slices.Clone(d.DACL.ACEs), func(a ACE) bool {
			return a.SID == sid && (a.Type == Allow || a.Type == Deny) && a.Flags&InheritOnly == 0
		})
	}
	at := 0
	if t == Allow {
		for at < len(r.DACL.ACEs) && r.DACL.ACEs[at].Type == Deny {
			at++
		}
	}
	if t == Allow || t == Deny {
		r.DACL.ACEs = slices.Insert(r.DACL.ACEs, at, ACE{Type: t, Mask: mask, SID: sid})
	}
	r.Control |= DACLPresent
	return &r
}
