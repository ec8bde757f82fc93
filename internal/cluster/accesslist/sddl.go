package accesslist

import (
	"fmt"
	"sort"
	"strings"

	"clusd/clusdb/sd"
)

const maxSDDLBytes = 256 << 10

// PartsOf returns the parts that a descriptor has.
func PartsOf(d *sd.Descriptor) (parts sd.Information) {
	for _, p := range []struct {
		has  bool
		part sd.Information
	}{
		{d.Owner != "", sd.OwnerInformation},
		{d.Group != "", sd.GroupInformation},
		{d.DACL != nil || d.Control&sd.DACLPresent != 0, sd.DACLInformation},
		{d.SACL != nil || d.Control&sd.SACLPresent != 0, sd.SACLInformation | sd.LabelInformation | sd.ScopeInformation},
	} {
		if p.has {
			parts |= p.part
		}
	}
	return parts
}

// ParseSDDL parses SDDL from the user. The error gives the position of the first invalid character.
func ParseSDDL(text string) (*sd.Descriptor, error) {
	const allowed = "allowed: O:SID G:SID D:(A or D;;GA or GR;;;SID)... without blanks"
	if text == "" {
		return nil, fmt.Errorf("the SDDL is empty; %s", allowed)
	}
	if len(text) > maxSDDLBytes {
		return nil, fmt.Errorf("the SDDL is longer than %d KiB", maxSDDLBytes>>10)
	}
	if d, err := sd.ParseSDDL(text); err == nil {
		return d, nil
	}
	entries := strings.SplitAfter(text, ")")
	upTo := func(i int) string { return strings.Join(entries[:i+1], "") }
	wrong := func(front string) error {
		_, err := sd.ParseSDDL(front)
		return err
	}
	first := sort.Search(len(entries)-1, func(i int) bool { return wrong(upTo(i)) != nil })
	front := upTo(first)
	err := wrong(front)
	const maxSearched = 512 // bytes of the invalid entry; each costs a parse
	front = front[:min(len(front), len(upTo(first-1))+maxSearched)]
	for wrong(front) != nil {
		front = front[:len(front)-1]
	}
	return nil, fmt.Errorf("SDDL, from character %d on: %w; %s", len(front)+1, err, allowed)
}
