package checkpoint

import (
	"os/user"
	"strconv"
)

// owners maps the user and group IDs on the node that stored the files to account names. IDs can
// differ between nodes, because those of system accounts depend on the order of installation.
type owners struct {
	Users, Groups map[int]string // "" is an account without a name
}

// ownersOf looks up the names of the files' owners on this node.
func ownersOf(files []file) owners {
	o := owners{map[int]string{}, map[int]string{}}
	for _, f := range files {
		if _, ok := o.Users[f.UID]; !ok {
			o.Users[f.UID] = ""
			if u, err := user.LookupId(strconv.Itoa(f.UID)); err == nil {
				o.Users[f.UID] = u.Username
			}
		}
		if _, ok := o.Groups[f.GID]; !ok {
			o.Groups[f.GID] = ""
			if g, err := user.LookupGroupId(strconv.Itoa(f.GID)); err == nil {
				o.Groups[f.GID] = g.Name
			}
		}
	}
	return o
}

// here translates the files' owners to this node's IDs. An ID whose name is empty or unknown here
// stays unchanged.
func (o owners) here(files []file) {
	users, groups := map[int]int{}, map[int]int{}
	for id, name := range o.Users {
		users[id] = id
		if u, err := user.Lookup(name); err == nil {
			users[id], _ = strconv.Atoi(u.Uid) // always numeric on Unix
		}
	}
	for id, name := range o.Groups {
		groups[id] = id
		if g, err := user.LookupGroup(name); err == nil {
			groups[id], _ = strconv.Atoi(g.Gid)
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
