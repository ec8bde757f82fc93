package client

import (
	"encoding/binary"

	"clusd/internal/api/migration"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// What a move or a stop does to virtual machines ([MS-CMRP] 3.1.4.2.130 and 3.1.4.2.131).
const (
	GuestTurnOff  = 0
	GuestSave     = 1 // in a move, a quick migration
	GuestShutDown = 2
	GuestForceOff = 3 // shut down, and then turn off
	GuestMigrate  = 4 // a live migration; only for a move
)

// GuestInput returns the input of a move or a stop that treats virtual machines so.
func GuestInput(action uint32) []byte {
	data := binary.LittleEndian.AppendUint32(nil, action)
	return proplist.Append(nil, []proplist.Property{proplist.One(migration.ActionProperty, proplist.SyntaxDWord, data)})
}

// MoveGroupWith is MoveGroup with an input for the resources, which may be nil.
func (o *Object) MoveGroupWith(node *Object, flags uint32, input []byte) (err error) {
	group, size := wire.HGroup(o.h), uint32(len(input))
	switch {
	case size == 0:
		return o.MoveGroup(node, flags)
	case node == nil:
		_, err = call[wire.Result](o.c, 132, &wire.MoveGroupExIn{Group: group, MoveFlags: flags, InBuffer: input, InBufferSize: size})
	default:
		_, err = call[wire.Result](o.c, 133, &wire.MoveGroupToNodeExIn{Group: group, Node: wire.HNode(node.h), MoveFlags: flags, InBuffer: input, InBufferSize: size})
	}
	return err
}

// OfflineWith is Offline or OfflineLocked with an input for the resources, which may be nil.
func (o *Object) OfflineWith(evenIfLocked bool, input []byte) (err error) {
	flags, size := flagIf(evenIfLocked, ignoreLocked), uint32(len(input))
	switch {
	case flags == 0 && size == 0:
		return o.Offline()
	case o.Class == Groups:
		_, err = call[wire.Result](o.c, 131, &wire.OfflineGroupExIn{Group: wire.HGroup(o.h), OfflineFlags: flags, InBuffer: input, InBufferSize: size})
		return err
	}
	_, err = call[wire.Result](o.c, 136, &wire.OfflineResourceExIn{Resource: wire.HRes(o.h), OfflineFlags: flags, InBuffer: input, InBufferSize: size})
	return exceptFailed(err)
}
