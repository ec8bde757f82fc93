package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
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

// withTypeAdvice adds the advice of suggestType to the error for an unknown type.
func (s *Session) withTypeAdvice(tx *registry.Tx, name string, err error) error {
	if !errors.Is(err, win32.ErrClusterResourceTypeNotFound) {
		return err
	}
	if advice := s.suggestType(tx, name); advice != "" {
		return refusef(win32.ErrClusterResourceTypeNotFound, "there is no such resource type: %s", advice)
	}
	return err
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
