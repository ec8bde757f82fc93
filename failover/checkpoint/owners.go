package checkpoint

import (
	"context"
	"time"

	"clusd/internal/host/accounts"
)

// lookupTimeout limits the wait for a directory service for one path, because a stop must not wait
// long. An owner that is not found in time keeps its number.
const lookupTimeout = 500 * time.Millisecond

// owners maps the user and group IDs on the node that stored the files to account names. IDs can
// differ between nodes, because those of system accounts depend on the order of installation.
type owners struct {
	Users, Groups map[int]string // "" is an account without a name
}

// lookups finds the accounts of a node.
type lookups struct {
	userByID    func(context.Context, uint32) (accounts.User, error)
	userByName  func(context.Context, string) (accounts.User, error)
	groupByID   func(context.Context, uint32) (accounts.Group, error)
	groupByName func(context.Context, string) (accounts.Group, error)
}

// hostLookups returns the lookups of this machine.
func hostLookups() lookups {
	return lookups{accounts.UserByID, accounts.UserByName, accounts.GroupByID, accounts.GroupByName}
}

// ownersOf looks up the names of the files' owners on this node.
func ownersOf(files []file, find lookups) owners {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	o := owners{map[int]string{}, map[int]string{}}
	for _, f := range files {
		if _, ok := o.Users[f.UID]; !ok {
			o.Users[f.UID] = ""
			if u, err := find.userByID(ctx, uint32(f.UID)); err == nil {
				o.Users[f.UID] = u.Name
			}
		}
		if _, ok := o.Groups[f.GID]; !ok {
			o.Groups[f.GID] = ""
			if g, err := find.groupByID(ctx, uint32(f.GID)); err == nil {
				o.Groups[f.GID] = g.Name
			}
		}
	}
	return o
}

// here translates the files' owners to this node's IDs. An ID whose name is empty or unknown here
// stays unchanged.
func (o owners) here(files []file, find lookups) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	users, groups := map[int]int{}, map[int]int{}
	for id, name := range o.Users {
		users[id] = id
		if u, err := find.userByName(ctx, name); err == nil {
			users[id] = int(u.UID)
		}
	}
	for id, name := range o.Groups {
		groups[id] = id
		if g, err := find.groupByName(ctx, name); err == nil {
			groups[id] = int(g.GID)
		}
	}
	for i := range files {
		f := &files[i]
		if id, ok := users[f.UID]; ok {
			f.UID = id
		}
		if id, ok := groups[f.GID]; ok {
			f.GID = id
		}
	}
}
