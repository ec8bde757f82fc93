package ops

import (
	"encoding/binary"
	"errors"

	"clusd/internal/api/control"
	"clusd/internal/api/migration"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// GuestInput returns the input of a move that asks for a kind of migration, or nil for the best
// one. For a stop, Quick saves the guests and None does not.
func GuestInput(kind migration.Kind) []byte {
	number := func(name string, n uint32) proplist.Property {
		return proplist.One(name, proplist.SyntaxDWord, binary.LittleEndian.AppendUint32(nil, n))
	}
	switch kind {
	case migration.Live:
		return client.GuestInput(client.GuestMigrate)
	case migration.Quick:
		return client.GuestInput(client.GuestSave)
	case migration.None:
		return proplist.Append(nil, []proplist.Property{number(migration.ActionProperty, client.GuestShutDown), number(migration.OwnActionProperty, 1)})
	case migration.Best:
	}
	return nil
}

// Migrations lists the groups that have a migration, or the result of one. The list is nil if the
// server is not clusd, or is of an earlier release.
func Migrations(c *client.Client, q migration.Query) ([]migration.Group, error) {
	var list migration.List
	err := Call(c, control.ListMigrations, q, &list)
	if errors.Is(err, ErrNoBulk) || errors.Is(err, win32.ErrInvalidParameter) || errors.Is(err, win32.ErrNotSupported) {
		return nil, nil
	}
	return list.Groups, err
}
