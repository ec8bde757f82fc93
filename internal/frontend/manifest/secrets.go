package manifest

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/restypes"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/yamltext"
	"clusd/opnums/client"
)

// This file reads the secrets of a manifest, restores those of a backup, and names the properties
// whose values an export, an import or a comparison lacks.

// secretType follows the name of a property that is to be a secret.
const secretType = ":secret"

// secret decodes {secretFile: PATH} or {secretEnv: NAME}. A relative path starts at the manifest.
func (d *decoder) secret(f yamltext.Field) (key string, v value) {
	key = strings.TrimSuffix(f.Key, secretType) + secretType
	if !d.local {
		d.errorf(f.Line, "property %q takes a value or a list of values: secretFile and secretEnv work only in clusctl, "+
			"so send a secret as the value of %q", f.Key, key)
		return key, v
	}
	var source yamltext.Field
	if len(f.Value.Fields) == 1 && f.Value.Fields[0].Value.Kind == yamltext.Scalar {
		source = f.Value.Fields[0]
	}
	switch source.Key {
	case "secretEnv":
		if v.text = os.Getenv(source.Value.Text); v.text == "" {
			d.errorf(f.Line, "property %q: the environment variable %s is not set", f.Key, source.Value.Text)
		}
	case "secretFile":
		path := source.Value.Text
		if !filepath.IsAbs(path) {
			path = filepath.Dir(d.file) + string(filepath.Separator) + path // so that "-" is a file too
		}
		var err error
		if v.text, err = ops.ReadSecret(nil, path); err != nil {
			d.errorf(f.Line, "property %q: %v", f.Key, err)
		}
	default:
		d.errorf(f.Line, "property %q takes a value or a list of values, or else {secretFile: PATH} or {secretEnv: NAME}; "+
			"put a value that starts with { in quotes", f.Key)
	}
	return key, v
}

// hasSecret reports whether an object has a secret with the wanted value. Only the server can tell.
// The answer is false from an older server, and for an account without full access.
func (p *planner) hasSecret(of bulk.Ref, concealed []bulk.Concealed, want *client.Property) bool {
	if !isStoredSecret(concealed, want) || p.failure.err != nil {
		return false
	}
	var found []bulk.Problem
	request := bulk.CheckRequest{Secrets: []bulk.Object{{Ref: of, Properties: ops.ToBulk([]client.Property{*want})}}}
	if err := ops.Call(p.c, control.CheckObjects, request, &found); !errors.Is(err, ops.ErrNoBulk) {
		p.failure.err = err
	}
	return slices.ContainsFunc(found, func(f bulk.Problem) bool { return f.Unchanged == want.Name })
}

// isStoredSecret reports whether a property is a secret already. It then stays one, however a
// manifest declares it.
func isStoredSecret(concealed []bulk.Concealed, property *client.Property) bool {
	return slices.ContainsFunc(concealed, func(c bulk.Concealed) bool {
		return property.Private && fold(c.Name) == fold(property.Name) && (c.Reason == bulk.Secret || c.Reason == bulk.Lost)
	})
}

// omission says which value of an object is left out, and how to get it.
func omission(of bulk.Ref, c bulk.Concealed) note {
	n := note{of: of}
	switch c.Reason {
	case bulk.Secret, bulk.Lost:
		n.text = fmt.Sprintf("%s is a secret and is left out: set it with %s", c.Name, ops.SecretCommand(string(of.Class), of.Name, c.Name))
	case bulk.Hidden:
		n.text = fmt.Sprintf("%s is hidden from this account and is left out", c.Name)
	case bulk.Closed:
		n.text = "its private properties are left out: the access list of their registry key excludes this account"
	}
	return n
}

// omissions returns a note for each property that is set, but that the manifest lacks.
func (m *Manifest) omissions() (notes []note) {
	add := func(class bulk.Class, o *object) {
		for _, c := range o.concealed {
			notes = append(notes, omission(bulk.Ref{Class: class, Name: o.Name}, c))
		}
	}
	for _, g := range m.Groups {
		add(bulk.ClassGroup, &g.object)
		for _, r := range g.Resources {
			add(bulk.ClassResource, &r.object)
		}
	}
	for _, s := range m.Sets {
		add(bulk.ClassSet, &s.object)
	}
	for _, c := range m.Clones {
		o := c.object
		o.concealed = slices.DeleteFunc(slices.Clone(o.concealed), func(s bulk.Concealed) bool { return isGenerated(c.Type, s.Name) })
		add(cloneNoun, &o)
	}
	return notes
}

// isGenerated reports whether the cluster gives a clone that lacks a secret a new one.
func isGenerated(kind, secret string) bool {
	return slices.ContainsFunc(restypes.Find(kind).GeneratedSecrets, func(name string) bool { return fold(name) == fold(secret) })
}

// secrets reads the markers of a resource or of a clone's template.
func (k *objectKey) secrets() (list []bulk.Concealed) {
	for _, v := range k.subKey(bulk.KeySecrets).Values {
		if len(v.Data) == 8 {
			list = append(list, bulk.Concealed{Name: v.Name, Private: true, Reason: bulk.Secret, Revision: binary.LittleEndian.Uint64(v.Data)})
		}
	}
	return list
}

func findConcealed(list []bulk.Concealed, name string) *bulk.Concealed {
	if at := slices.IndexFunc(list, func(c bulk.Concealed) bool { return c.Private && fold(c.Name) == fold(name) }); at >= 0 {
		return &list[at]
	}
	return nil
}

// AddSecrets adds the result of archive.Archive.Secrets. It also finds the secrets that have no
// marker in the registry, because release 7c9540df has stored them.
func (s *Saved) AddSecrets(sealed map[string][]byte) {
	s.sealed = sealed
	byOwner := map[string][]string{}
	for _, record := range slices.Sorted(maps.Keys(sealed)) {
		owner, name, _ := strings.Cut(record, `\`)
		byOwner[owner] = append(byOwner[owner], name)
	}
	for i := range s.groups {
		for j := range s.groups[i].Resources {
			r := &s.groups[i].Resources[j]
			for k := range r.Concealed {
				if s.sealedSecret(r.ID, r.Concealed[k].Name) == nil {
					r.Concealed[k].Reason = bulk.Lost
				}
			}
			for _, name := range byOwner[fold(r.ID)] {
				if d, defined := definitions()[typeScope(r.Type)][name]; defined {
					name = d.Name
				}
				if findConcealed(r.Concealed, name) == nil {
					r.Concealed = append(r.Concealed, bulk.Concealed{Name: name, Private: true, Reason: bulk.Secret})
				}
			}
		}
	}
}

func (s *Saved) sealedSecret(owner, name string) []byte { return s.sealed[fold(owner+`\`+name)] }

// declareSecrets adds the saved secrets that differ from those of the running object to properties.
// owner is the object's ID in the backup. The cluster decrypts them, so clusctl never sees a value.
func (r *restorer) declareSecrets(of *object, owner string, properties map[string]value, saved, have []bulk.Concealed) {
	for _, c := range saved {
		data, now := r.saved.sealedSecret(owner, c.Name), findConcealed(have, c.Name)
		isSet := now != nil && now.Reason == bulk.Secret
		maps.DeleteFunc(properties, func(key string, _ value) bool { // the secret replaces a value in the clear
			name, _, private := ops.CutType(key)
			return private && fold(name) == fold(c.Name)
		})
		switch {
		case isSet && c.Revision != 0 && now.Revision == c.Revision:
		case data == nil:
			r.notef(of, "%s is a secret and is not restored, because the backup has only its name: set it with %s",
				c.Name, ops.SecretCommand(of.noun, of.Name, c.Name))
		default:
			sealed, _ := json.Marshal(bulk.Sealed{Owner: owner, Name: c.Name, Revision: c.Revision, Data: data}) // it cannot fail
			properties[c.Name+secretType] = value{sealed: sealed}
		}
	}
	for _, c := range have {
		if c.Reason == bulk.Secret && findConcealed(saved, c.Name) == nil {
			r.notef(of, "%s was no secret in the backup, and remains one", c.Name)
		}
	}
}

// concealedChanges returns the differences of secrets, and notes about the properties that cannot be
// compared. It removes both from the properties of s and now.
func (s *settings) concealedChanges(now *settings, of bulk.Ref) (list []Difference, notes []string) {
	unknown := func(text string) { notes = append(notes, note{of: of, text: text}.String()) }
	seen := map[string]bool{}
	for _, c := range slices.Concat(now.concealed, s.concealed) {
		id := propertyID(bulk.Property{Name: c.Name, Private: c.Private})
		if seen[id] {
			continue
		}
		seen[id] = true
		d := Difference{Change: "changed", Kind: string(of.Class), Name: of.Name, Setting: c.Name, Backup: s.shownSecret(c.Name, id), Now: now.shownSecret(c.Name, id)}
		switch old, current := findConcealed(s.concealed, c.Name), findConcealed(now.concealed, c.Name); {
		case c.Reason == bulk.Closed:
			maps.DeleteFunc(s.properties, func(_ string, p bulk.Property) bool { return p.Private })
			unknown("its private properties are not compared: the access list of their registry key excludes this account")
			return list, notes
		case c.Reason == bulk.Hidden:
			unknown(c.Name + " is not compared: it is hidden from this account")
		case old == nil || current == nil || old.Reason != current.Reason:
			list = append(list, d)
		case old.Revision == 0:
			unknown(c.Name + " is a secret and is not compared: an earlier release has stored it")
		case old.Revision != current.Revision:
			d.Now = "(another secret)"
			list = append(list, d)
		}
		delete(s.properties, id)
		delete(now.properties, id)
	}
	return list, notes
}

// shownSecret describes a property that is a secret in the backup or in the cluster.
func (s *settings) shownSecret(name, id string) string {
	if c := findConcealed(s.concealed, name); c != nil {
		return "(" + string(c.Reason) + ")"
	}
	if _, stored := s.properties[id]; stored {
		return "(no secret)"
	}
	return "(default)"
}

// isInstance reports whether a saved resource is the instance of a clone.
func (s *Saved) isInstance(resource string) bool {
	return slices.ContainsFunc(s.clones, func(c clones.Clone) bool {
		return slices.ContainsFunc(c.Instances, func(i clones.Instance) bool { return i.Resource == resource })
	})
}

// SecretsBelow returns a note for each secret that restoring the registry key at path leaves out.
func (s *Saved) SecretsBelow(path string) (notes []string) {
	top, rest, _ := strings.Cut(path, `\`)
	id, _, _ := strings.Cut(rest, `\`)
	for _, g := range s.groups {
		for _, r := range g.Resources {
			if fold(top) != "resources" || fold(id) != fold(r.ID) {
				continue
			}
			for _, c := range r.Concealed {
				text := c.Name + " is a secret, which --key does not restore: use --resource"
				notes = append(notes, note{of: bulk.Ref{Class: bulk.ClassResource, Name: r.Name}, text: text}.String())
			}
		}
	}
	return notes
}
