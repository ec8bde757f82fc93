package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/proptable"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// Difference is a difference between a saved and a running cluster.
type Difference struct {
	Change  string `json:"change"` // deleted, created or changed, since the backup
	Kind    string `json:"kind"`   // cluster, node, group, resource, group set or affinity rule
	Name    string `json:"name"`
	Setting string `json:"setting,omitempty"` // a key of a manifest, or a property
	Backup  string `json:"backup,omitempty"`
	Now     string `json:"now,omitempty"`
}

// String formats the difference as one line.
func (d Difference) String() string {
	subject := d.Kind
	if d.Name != "" {
		subject += " " + strconv.Quote(d.Name)
	}
	switch d.Change {
	case "deleted":
		return "- " + subject
	case "created":
		return "+ " + subject
	}
	return fmt.Sprintf("~ %s %s: %s -> %s", subject, d.Setting, d.Backup, d.Now)
}

const classCluster bulk.Class = "cluster"

// Diff compares the saved objects with those of a running cluster, matched by name. If names are
// given, it compares only the objects with those names, and the resources of such groups. The
// notes name the properties that it cannot compare.
func (s *Saved) Diff(c *client.Client, names []string) (list []Difference, notes []string, err error) {
	now, err := readConfiguration(c)
	if err != nil {
		return nil, nil, err
	}
	before, after := s.settings(), now.settings()
	all := maps.Clone(after)
	maps.Copy(all, before)
	selected, found := setOf(names, fold), map[string]bool{}
	for _, key := range slices.SortedFunc(maps.Keys(all), func(a, b bulk.Ref) int {
		return cmp.Or(cmp.Compare(a.Class, b.Class), cmp.Compare(a.Name, b.Name))
	}) {
		old, current := before[key], after[key]
		found[key.Name] = true
		if len(names) > 0 && !selected[key.Name] && !old.inGroup(selected) && !current.inGroup(selected) {
			continue
		}
		d := Difference{Kind: string(key.Class), Name: all[key].name}
		switch {
		case current == nil:
			d.Change = "deleted"
			list = append(list, d)
		case old == nil:
			d.Change = "created"
			list = append(list, d)
		default:
			secrets, unknown := old.concealedChanges(current, bulk.Ref{Class: key.Class, Name: d.Name})
			list, notes = append(append(list, old.changes(current, d)...), secrets...), append(notes, unknown...)
		}
	}
	for _, name := range names {
		if !found[fold(name)] {
			return nil, nil, exit.Errorf(exit.NotFound, "neither the backup nor the cluster has an object named %q", name)
		}
	}
	return list, notes, nil
}

// settings holds the settings of an object as texts. Those with their default value are absent.
type settings struct {
	name       string
	fields     map[string]string
	properties map[string]bulk.Property // by propertyID
	concealed  []bulk.Concealed
}

func (s *settings) inGroup(groups map[string]bool) bool {
	return s != nil && s.fields["group"] != "" && groups[fold(s.fields["group"])]
}

// propertyID is equal for two properties that are stored in the same value.
func propertyID(p bulk.Property) string { return fold(p.Name) + "\x00" + strconv.FormatBool(p.Private) }

// changes returns a copy of d for each setting that differs.
func (s *settings) changes(now *settings, d Difference) (list []Difference) {
	d.Change = "changed"
	for _, key := range slices.Sorted(maps.Keys(s.fields)) {
		if old, current := s.fields[key], now.fields[key]; old != current {
			d.Setting, d.Backup, d.Now = key, cmp.Or(old, "(none)"), cmp.Or(current, "(none)")
			list = append(list, d)
		}
	}
	all := maps.Clone(now.properties)
	maps.Copy(all, s.properties)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		old, had := s.properties[key]
		current, has := now.properties[key]
		if had != has || textOf(old) != textOf(current) {
			d.Setting, d.Backup, d.Now = all[key].Name, shownValue(old), shownValue(current)
			list = append(list, d)
		}
	}
	return list
}

// shownValue formats a property for users. The zero Property stands for the default.
func shownValue(p bulk.Property) string {
	return cmp.Or(display(p.Name, value{text: textOf(p), reset: p.Name == ""}, nil, nil), `""`)
}

// settings returns the settings of all objects, by class and folded name.
func (c *configuration) settings() map[bulk.Ref]*settings {
	all := map[bulk.Ref]*settings{}
	add := func(class bulk.Class, name string, fields map[string]string, properties map[string]bulk.Property, concealed ...bulk.Concealed) {
		all[bulk.Ref{Class: class, Name: fold(name)}] = &settings{name, fields, properties, concealed}
	}
	sorted := func(names []string) string { return strings.Join(slices.Sorted(slices.Values(names)), ", ") }
	add(classCluster, "", nil, clusterSettings(c.properties))
	for _, node := range c.nodes {
		add("node", node, c.attributeSettings(node), configured(nil, scope{}, scope{}))
	}
	for i := range c.groups {
		g := &c.groups[i]
		add(bulk.ClassGroup, g.Name, map[string]string{
			"type": fmt.Sprint(g.Type), "preferredOwners": strings.Join(g.PreferredOwners, ", "), "dependsOn": sorted(g.Providers), "dependsOnSet": g.ProviderSet,
			"needsClones": sorted(g.NeedsClones), "follows": sorted(g.Follows),
		}, configured(g.Stored, groupScope, scope{}), g.Concealed...)
		needs := providersOf(g)
		for j := range g.Resources {
			r := &g.Resources[j]
			owners, state := "(all)", offline
			if len(r.PossibleOwners) != len(c.nodes) {
				owners = sorted(r.PossibleOwners)
			}
			if r.Wanted {
				state = online
			}
			add(bulk.ClassResource, r.Name, map[string]string{
				"group": g.Name, "type": r.Type, "possibleOwners": owners, "state": state,
				"dependsOn": formatExpression(needs[fold(r.Name)]), "checkpoints": sorted(r.Checkpoints),
			}, configured(r.Stored, resourceScope, typeScope(r.Type)), r.Concealed...)
		}
	}
	for _, s := range c.sets {
		add(bulk.ClassSet, s.Name, map[string]string{"groups": sorted(s.Groups), "dependsOn": sorted(s.Providers)}, configured(s.Stored, setScope, scope{}), s.Concealed...)
	}
	for i := range c.rules {
		add(ruleNoun, c.rules[i].Name, ruleSettings(&c.rules[i]), configured(nil, scope{}, scope{}))
	}
	return all
}

// configured returns, by propertyID, the properties that are settings and differ from their default.
func configured(stored []bulk.Property, common, private scope) map[string]bulk.Property {
	kept := map[string]bulk.Property{}
	for _, p := range stored {
		in := common
		if p.Private {
			in = private
		}
		d, defined := definitions()[in][fold(proptable.ValueName(p.Name))]
		if isSetting(p.Name, p.Private) && (!defined || d.Default != textOf(p)) {
			kept[propertyID(p)] = p
		}
	}
	return kept
}
