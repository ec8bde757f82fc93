package manifest

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/restypes"
	"clusd/internal/api/topology"
	"clusd/opnums/proplist"
)

// windowsPath matches a drive letter, a UNC path, a variable, or the name of a Windows program.
var windowsPath = regexp.MustCompile(`(?i)\b[a-z]:\\|(^|[\s"=])\\\\\w|%\w+%|\.(exe|bat|cmd|ps1|vbs)\b`)

// Import returns a manifest that creates the saved groups in another cluster. The notes list all
// that it leaves out, and the settings that need editing. It declares no state, because the other
// cluster may still use the same addresses and disks.
func (s *Saved) Import() (m *Manifest, notes []string) {
	im := &importer{Saved: s, core: map[string]bool{}, omitted: map[bulk.Ref]bool{}}
	for _, g := range s.groups {
		im.core[fold(g.Name)] = g.Core
	}
	for _, p := range s.properties {
		im.notef(bulk.Ref{}, "property %s=%s is left out: set it with clusctl cluster set", p.Name, shownValue(p))
	}
	var groups []bulk.Group
	for _, g := range s.groups {
		if im.group(&g) {
			groups = append(groups, g)
		}
	}
	sets := slices.Clone(s.sets)
	for i := range sets {
		ref := bulk.Ref{Class: bulk.ClassSet, Name: sets[i].Name}
		sets[i].Groups, sets[i].Stored = im.withoutCore(ref, sets[i].Groups), im.portable(ref, sets[i].Stored)
	}
	m = manifestOf(groups, sets, len(s.nodes))
	for _, r := range s.rules {
		r.Groups = im.withoutCore(bulk.Ref{Class: ruleNoun, Name: r.Name}, r.Groups)
		m.declareRules([]topology.Rule{r})
	}
	m.declareClones(s.clones, true)
	for _, c := range m.Clones {
		c.State = ""
	}
	for _, g := range m.Groups {
		g.State = ""
	}
	all := slices.Concat(im.added, m.omissions(), slices.DeleteFunc(slices.Clone(s.notes), func(n note) bool { return im.omitted[n.of] }))
	slices.SortFunc(all, func(a, b note) int {
		return cmp.Or(cmp.Compare(a.of.Class, b.of.Class), cmp.Compare(a.of.Name, b.of.Name), cmp.Compare(a.text, b.text))
	})
	for _, n := range all {
		notes = append(notes, n.String())
	}
	return m, notes
}

// importer adapts copies of the saved objects.
type importer struct {
	*Saved
	core    map[string]bool   // by folded name of the group
	omitted map[bulk.Ref]bool // the objects that are left out as a whole
	added   []note
}

func (im *importer) notef(of bulk.Ref, format string, args ...any) {
	im.added = append(im.added, note{of: of, text: fmt.Sprintf(format, args...)})
}

func (im *importer) omit(ref bulk.Ref, reason string) {
	im.omitted[ref] = true
	im.notef(ref, "left out, because %s", reason)
}

// group adapts a group, and reports whether it is kept.
func (im *importer) group(g *bulk.Group) bool {
	ref := bulk.Ref{Class: bulk.ClassGroup, Name: g.Name}
	var kept []bulk.Resource
	ids := map[string]string{} // of the kept resources, by name
	for _, r := range g.Resources {
		switch member := (bulk.Ref{Class: bulk.ClassResource, Name: r.Name}); {
		case g.Core:
			im.omit(member, fmt.Sprintf("it is in the core group %q", g.Name))
		case !im.fileTypes[fold(r.Type)] && !restypes.Find(r.Type).BuiltIn:
			im.omit(member, fmt.Sprintf("clusd cannot run its type %q", r.Type))
		default:
			kept, ids[r.Name] = append(kept, r), r.ID
		}
	}
	if g.Core {
		im.omit(ref, "every cluster has its own core groups")
		return false
	}
	if slices.ContainsFunc(g.Resources, func(r bulk.Resource) bool { return r.Wanted }) {
		im.notef(ref, "its state online is left out: bring it online once it is offline in the other cluster")
	}
	if slices.ContainsFunc(g.Stored, func(p bulk.Property) bool { return !p.Private && p.Name == "DefaultOwner" }) {
		im.notef(ref, "property DefaultOwner is left out: node IDs differ between clusters")
	}
	needs := providersOf(g)
	for i := range kept {
		im.resource(&kept[i], needs[fold(kept[i].Name)], ids)
	}
	g.Resources, g.Providers, g.Stored = kept, im.withoutCore(ref, g.Providers), im.portable(ref, g.Stored)
	return true
}

func (im *importer) withoutCore(of bulk.Ref, groups []string) []string {
	return slices.DeleteFunc(slices.Clone(groups), func(name string) bool {
		if im.core[fold(name)] {
			im.notef(of, "its reference to the core group %q is left out", name)
		}
		return im.core[fold(name)]
	})
}

// resource adapts a resource. needs names its providers, and ids has the IDs of those that are kept.
func (im *importer) resource(r *bulk.Resource, needs [][]string, ids map[string]string) {
	ref := bulk.Ref{Class: bulk.ClassResource, Name: r.Name}
	var sets [][]string
	for _, set := range needs {
		var kept []string
		for _, provider := range set {
			if id, ok := ids[provider]; ok {
				kept = append(kept, id)
			} else {
				im.notef(ref, "its dependency on %q is left out with that resource", provider)
			}
		}
		if kept != nil {
			sets = append(sets, kept)
		}
	}
	r.Dependencies, r.Wanted = formatExpression(sets), false
	r.Checkpoints = slices.DeleteFunc(slices.Clone(r.Checkpoints), func(name string) bool {
		if path.IsAbs(name) {
			im.notef(ref, "the contents of checkpoint %q are left out", name)
			return false
		}
		im.notef(ref, "checkpoint %#q is left out: Linux has no such registry key", name)
		return true
	})
	if len(r.PossibleOwners) == 0 && len(im.nodes) > 0 {
		im.notef(ref, "it has no possible owner, but the manifest allows all nodes")
	}
	r.Stored = im.portable(ref, im.withoutWindowsDevice(ref, r))
	for i, p := range r.Stored {
		if name := im.networks[fold(textOf(p))]; p.Private && p.Name == "Network" && name != "" {
			r.Stored[i].Data = proplist.AppendText(nil, name)
		}
	}
}

// withoutWindowsDevice returns the properties of a resource. If they name a disk or a virtual
// machine only as Windows does, it omits the private ones.
func (im *importer) withoutWindowsDevice(ref bulk.Ref, r *bulk.Resource) []bulk.Property {
	needed := restypes.Find(r.Type).LinuxProperties
	if needed == nil || slices.ContainsFunc(r.Stored, func(p bulk.Property) bool { return p.Private && slices.Contains(needed, p.Name) }) {
		return r.Stored
	}
	im.notef(ref, "edit it: on Linux it needs the property %s", strings.Join(needed, " or "))
	return slices.DeleteFunc(slices.Clone(r.Stored), func(p bulk.Property) bool {
		if p.Private {
			im.notef(ref, "property %s is left out: it describes the resource on Windows", p.Name)
		}
		return p.Private
	})
}

// portable returns a copy of stored without the values that may be encrypted, and notes those with
// Windows paths.
func (im *importer) portable(of bulk.Ref, stored []bulk.Property) []bulk.Property {
	return slices.DeleteFunc(slices.Clone(stored), func(p bulk.Property) bool {
		switch {
		case p.Syntax == proplist.SyntaxBinary && isSecret(p.Name):
			im.notef(of, "property %s is left out: it is probably encrypted with a key of the other cluster", p.Name)
			return true
		case p.Private && p.Syntax == proplist.SyntaxBinary:
			im.notef(of, "check property %s: it is binary, and may be encrypted or specific to Windows", p.Name)
		case p.Private && windowsPath.MatchString(textOf(p)):
			im.notef(of, "edit property %s: it has a Windows path", p.Name)
		}
		return false
	})
}
