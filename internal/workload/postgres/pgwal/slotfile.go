package pgwal

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file reads the files of replication slots, for which no server need run.

var ownSlot = regexp.MustCompile(`^clusd_[0-9]+$`)

// UserSlots returns the position from which each slot of a user keeps WAL. It reads their files,
// which are never ahead of the server.
func UserSlots(d pgdata.Directory) (map[string]postgres.LSN, error) {
	names, err := d.Below("pg_replslot").Names()
	if err != nil {
		return nil, err
	}
	slots := map[string]postgres.LSN{}
	for _, name := range slices.DeleteFunc(names, ownSlot.MatchString) {
		state, unread := d.Read("pg_replslot/" + name + "/state")
		if unread != nil {
			return nil, unread
		}
		start, ok := parseSlotStart(state)
		if !ok {
			return nil, fmt.Errorf("the file of the replication slot %s has an unknown format", name)
		}
		if start != 0 {
			slots[name] = start
		}
	}
	return slots, nil
}

// parseSlotStart returns the restart_lsn in the file of a slot. It is 0 if the slot keeps no WAL.
func parseSlotStart(state string) (start postgres.LSN, ok bool) {
	const (
		magic = 0x1051CA1
		at    = 16 + 64 + 16 // after the header, the name, and four numbers
	)
	if len(state) < at+8 || binary.NativeEndian.Uint32([]byte(state)) != magic {
		return 0, false
	}
	return postgres.LSN(binary.NativeEndian.Uint64([]byte(state[at:]))), true
}

// HasLogicalSlots reports whether the file of some slot names a database.
func HasLogicalSlots(d pgdata.Directory) bool {
	const at = 16 + 64                         // after the header and the name
	names, _ := d.Below("pg_replslot").Names() // the server reports its lack
	return slices.ContainsFunc(names, func(name string) bool {
		state, err := d.Read("pg_replslot/" + name + "/state")
		return err == nil && len(state) >= at+4 && state[at:at+4] != "\x00\x00\x00\x00"
	})
}
