package admin

import (
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// RereadType reads the description of a resource type again, if it can change while the type's file
// does not. That runs the file, so it requires LevelAll.
func (s *Session) RereadType(name string) error {
	if err := s.requireAll(); err != nil {
		return err
	}
	if info, err := s.engine.FindType(name); err == nil && info.Reread != nil {
		info.Reread(s.ctx)
	}
	return nil
}

// suggestType returns advice for an unknown type that has one of Pacemaker's spellings, or "".
func (s *Session) suggestType(tx *registry.Tx, name string) string {
	class, unit, found := strings.Cut(name, ":")
	if found && contains([]string{"systemd", "service", "lsb"}, class) {
		return fmt.Sprintf(`use the type "Generic Service" with ServiceName=%.256q`, unit)
	}
	all, err := s.catalog(tx, schema.ClassResourceType)
	if err != nil {
		return ""
	}
	agentOf := func(kind string) string { return kind[strings.LastIndexByte(kind, ':')+1:] }
	var like []string
	if contains([]string{"IPaddr", "IPaddr2"}, agentOf(name)) {
		like = append(like, `"IP Address"`)
	}
	for kind := range all.entries() {
		if registry.SameName(agentOf(kind.id), agentOf(name)) && !registry.SameName(kind.id, name) {
			like = append(like, fmt.Sprintf("%q", kind.id))
		}
	}
	if like == nil {
		return ""
	}
	slices.Sort(like)
	return "use the type " + strings.Join(like, " or ")
}
