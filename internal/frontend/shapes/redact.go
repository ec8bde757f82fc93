package shapes

import (
	"regexp"
	"slices"
)

// identifier matches the names that Windows gives to properties.
var identifier = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_ -]{0,63}$`)

// redact removes from the server's shapes each property whose name a site may have chosen, and
// returns the number of those names.
//
// A client can give any object a private property of any name. So a private property stays only if
// clusd has it for the same subject, or if the code of one of Microsoft's types declares it. Common
// properties and those declarations are fixed in the server's code.
func redact(server, clusd []shape) (withheld int) {
	type named struct{ subject, name string }
	public, removed := map[named]bool{}, map[named]bool{}
	add := func(subject string, s shape) {
		for _, p := range s.properties {
			public[named{subject, p.name}] = true
		}
	}
	for _, s := range clusd {
		add(s.subject, s)
	}
	for _, name := range windowsTypes {
		if s, ok := find(server, typeSubject(name), declaration); ok {
			add(resourceSubject(name), s)
		}
	}
	for i := range server {
		s := &server[i]
		s.properties = slices.DeleteFunc(s.properties, func(p property) bool {
			key := named{s.subject, p.name}
			if !identifier.MatchString(p.name) || s.private && !public[key] {
				removed[key] = true
				return true
			}
			return false
		})
	}
	return len(removed)
}

func find(all []shape, subject, call string) (shape, bool) {
	i := slices.IndexFunc(all, func(s shape) bool { return s.subject == subject && s.call == call })
	if i < 0 {
		return shape{}, false
	}
	return all[i], true
}
