package opnums

import (
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/winproto/refusal"
	"clusd/opnums/admin"
	"clusd/opnums/notify"
	"clusd/opnums/property"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// report records for clusd windows-report what a call has asked for and clusd lacks.
func (c *call) report(request any, code win32.Status) {
	if code == win32.ErrAccessDenied { // an account without rights must not fill the report
		return
	}
	c.noteUnknown(request)
	if code == win32.ErrInvalidParameter {
		c.noteInvalid(request)
	}
	if !c.notes.Empty() {
		method := c.op.name
		if c.code != 0 {
			method = fmt.Sprintf("%s 0x%08x", method, c.code)
		}
		c.refusals.AddNotes(method, &c.notes, refusal.Host(c.rpc.Remote))
	}
	lacksAll := code == win32.ErrInvalidFunction || code == win32.ErrCallNotImplemented || code == win32.ErrNotSupported && c.notes.Empty()
	if lacksAll && c.unsupported != nil {
		c.unsupported(c.rpc.Remote, c.op.name, c.code)
	}
}

// The bits that have a meaning.
const (
	nodeEnumTypes = admin.EnumNodeInterfaces | admin.EnumNodeGroups | admin.EnumPreferringGroups
	isolateRead   = 2 // CLUSREG_DATABASE_ISOLATE_READ; every batch is isolated
	securityParts = sd.OwnerInformation | sd.GroupInformation | sd.DACLInformation | sd.SACLInformation |
		sd.LabelInformation | sd.AttributeInformation | sd.ScopeInformation |
		sd.UnprotectedSACL | sd.UnprotectedDACL | sd.ProtectedSACL | sd.ProtectedDACL
)

// terminalState is CLUSTER_CHANGE_RESOURCE_TERMINAL_STATE_V2 of clusapi.h.
const terminalState = 0x400

// noteUnknown notes the bits of a request on which clusd does not act. The specification has the
// server ignore many of them. Package admin notes the arguments that other front ends have too.
func (c *call) noteUnknown(request any) {
	switch in := request.(type) {
	case *wire.CreateEnumIn:
		c.noteEnumType(in.Type & admin.EnumCapacityNode)
	case *wire.CreateEnumExIn:
		c.noteEnumType(in.Type & admin.EnumCapacityNode)
	case *wire.CreateGroupResourceEnumIn:
		c.noteEnumType(in.Type &^ (admin.EnumContains | admin.EnumPreferredOwners))
	case *wire.CreateResTypeEnumIn:
		c.noteEnumType(in.Type &^ (admin.EnumHosts | admin.EnumInstances))
	case *wire.CreateNetworkEnumIn:
		c.noteEnumType(in.Type &^ admin.EnumNetworkInterface)
	case *wire.CreateNodeEnumIn:
		c.noteEnumType(in.Type &^ nodeEnumTypes)
	case *wire.CreateNodeEnumExIn:
		c.noteEnumType(in.Type &^ nodeEnumTypes)
		c.noteFlags(uint64(in.Options))
	case *wire.PauseNodeExIn:
		if in.Drain == 0 {
			c.noteFlags(uint64(in.PauseFlags &^ admin.DrainFlags))
		}
	case *wire.CancelClusterGroupOperationIn:
		c.noteFlags(uint64(in.CancelFlags))
	case *wire.AddGroupToGroupSetExIn:
		c.noteFlags(uint64(in.Reserved))
	case *wire.RestartResourceIn:
		c.noteFlags(uint64(in.Flags))
	case *wire.ChangeResourceGroupExIn:
		c.noteFlags(in.Flags)
	case *wire.CreateKeyIn:
		c.noteFlags(uint64(in.Options))
	case *wire.ExecuteReadBatchExIn:
		c.noteFlags(uint64(in.Flags &^ isolateRead))
	case *wire.GetKeySecurityIn:
		c.noteFlags(uint64(sd.Information(in.SecurityInformation) &^ securityParts))
	case *wire.SetKeySecurityIn:
		c.noteFlags(uint64(sd.Information(in.SecurityInformation) &^ securityParts))
	case *wire.SetValueIn:
		if !storable(in.Type, c.rpc.Format.Version) {
			c.notes.Addf(refusal.Type, "value type %d", in.Type)
		}
	case *wire.AddNotifyKeyIn:
		c.noteFlags(uint64(in.Filter) &^ (notify.ChangeRegistry | notify.ChangeRegSubtree))
	case *wire.AddNotifyV2In:
		c.noteFilter(notify.ObjectType(in.Filter.ObjectType), in.Filter.FilterFlags, in.Version)
	case *wire.AddNotifyResourceTypeV2In:
		c.noteFilter(notify.TypeResourceType, in.Filter, in.Version)
	case *wire.ChangeCsvStateIn:
		c.notes.Addf(refusal.Type, "shared volume state %d", in.State)
	case *wire.ChangeCsvStateExIn:
		c.notes.Addf(refusal.Type, "shared volume state %d", in.State)
	}
}

// noteInvalid notes the arguments for which a request got ERROR_INVALID_PARAMETER.
func (c *call) noteInvalid(request any) {
	const separateMonitor = 1
	switch in := request.(type) {
	case *wire.CreateEnumIn:
		c.noteEnumType(in.Type)
	case *wire.CreateEnumExIn:
		c.noteEnumType(in.Type &^ admin.EnumCombinable)
		c.noteFlags(uint64(in.Options))
	case *wire.CreateResEnumIn:
		c.noteEnumType(in.Type)
	case *wire.CreateResourceIn:
		c.noteFlags(uint64(in.Flags &^ separateMonitor))
	case *wire.CreateGroupEnumIn:
		c.noteSelection(schema.ClassGroup, in.Properties, in.RoProperties)
	case *wire.CreateResourceEnumIn:
		c.noteSelection(schema.ClassResource, in.Properties, in.RoProperties)
	}
}

func (c *call) noteFlags(flags uint64) {
	if flags != 0 {
		c.notes.Addf(refusal.Flag, "flags %#x", flags)
	}
}

func (c *call) noteEnumType(bits uint32) {
	if bits != 0 {
		c.notes.Addf(refusal.Type, "enumeration type %#x", bits)
	}
}

// noteSelection notes every name that an enumeration with properties cannot select.
func (c *call) noteSelection(class schema.Class, writable, readOnly []byte) {
	common := c.cluster.Schemas().Common(property.ClassName(class))
	note := func(what string, names []byte, fixed bool) {
		for _, name := range registry.DecodeMultiSZ(names) {
			if row, ok := common.Find(name); name != "*" && (!ok || row.ReadOnly != fixed) {
				c.notes.Addf(refusal.Property, "unknown %s property %s", what, name)
			}
		}
	}
	note("writable", writable, false)
	note("read-only", readOnly, true)
}

func (c *call) noteFilter(object notify.ObjectType, flags uint64, version uint32) {
	if allowed, known := notify.Filterable(object); !known {
		c.notes.Addf(refusal.Type, "object type %d with flags %#x", object, flags)
	} else if flags&^allowed != 0 {
		c.notes.Addf(refusal.Flag, "flags %#x of object type %d", flags&^allowed, object)
	}
	if object == notify.TypeResource && flags&terminalState != 0 {
		c.notes.Addf(refusal.Flag, "flags %#x of object type %d, an event that is never sent", terminalState, object)
	}
	if version != notifyVersion {
		c.notes.Addf(refusal.Type, "version %d", version)
	}
}
