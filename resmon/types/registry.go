package types

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
)

// ErrNotBegun is wrapped by the error of an Online that failed before it started anything, so there
// is nothing to stop.
var ErrNotBegun = errors.New("nothing was started")

// Kind is a resource type: its description and its implementation.
type Kind struct {
	Info
	Code Type
}

// Family is a set of types that are discovered at run time, such as the agents or plugins in a
// directory. Its methods must be safe for concurrent use.
type Family interface {
	// Find returns the type with the given name. It returns ErrUnknownType if the type is not in
	// the family, and another error if it is but cannot be used. It must be quick: a resource host
	// calls it for just the types that it runs.
	Find(name string) (Kind, error)
	// List returns the types that this node currently has. The error joins the problems of the
	// unusable ones.
	List(ctx context.Context) ([]Kind, error)
}

// Registry holds the types that a process can run. clusd and each resource host create one. It is
// safe for concurrent use.
type Registry struct {
	fixed    map[string]Kind // by lower-case name
	families []Family

	mu    sync.Mutex       // guards found
	found map[string]found // types found by families, by lower-case name
}

// found is a type, with the version of its file at the time it was found.
type found struct {
	Kind
	file string
}

// stamp identifies the version of a file. It returns "" for a missing file.
func stamp(path string) string {
	s, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return fmt.Sprint(s.Size(), s.ModTime().UnixNano(), s.Mode())
}

// NewRegistry combines types. Fixed types take precedence, then the families in order. Fixed types
// must have unique names.
func NewRegistry(fixed []Kind, families ...Family) (*Registry, error) {
	r := &Registry{fixed: map[string]Kind{}, families: families, found: map[string]found{}}
	for _, k := range fixed {
		name := strings.ToLower(k.Name)
		if _, twice := r.fixed[name]; twice || name == "" || k.Code == nil {
			return nil, fmt.Errorf("resource type %q: duplicate or empty name, or no implementation", k.Name)
		}
		k.Properties = slices.SortedFunc(slices.Values(k.Properties), func(a, b Property) int { return cmp.Compare(a.Name, b.Name) })
		r.fixed[name] = k
	}
	return r, nil
}

// Find returns the type with the given name. The error is ErrUnknownType, or explains why the type
// cannot be used on this node.
func (r *Registry) Find(name string) (Kind, error) {
	folded := strings.ToLower(name)
	if k, ok := r.fixed[folded]; ok {
		return k, nil
	}
	r.mu.Lock()
	k, ok := r.found[folded]
	r.mu.Unlock()
	if ok && k.file == stamp(k.File) {
		return k.Kind, nil
	}
	for _, f := range r.families {
		k, err := f.Find(name)
		switch {
		case err == nil:
			return r.keep(k), nil
		case !errors.Is(err, ErrUnknownType):
			return Kind{}, err
		}
	}
	return Kind{}, fmt.Errorf("%w: %s", ErrUnknownType, name)
}

func (r *Registry) keep(k Kind) Kind {
	f := r.entry(k)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.found[strings.ToLower(k.Name)] = f
	return f.Kind
}

// entry returns the cache entry of a type, whose Reread also drops that entry.
func (r *Registry) entry(k Kind) found {
	if reread := k.Reread; reread != nil {
		k.Reread = func(ctx context.Context) {
			reread(ctx)
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.found, strings.ToLower(k.Name))
		}
	}
	return found{k, stamp(k.File)}
}

// List returns all types that this node currently has, sorted by name, and replaces the cached
// results of Find. The error joins the problems of the unusable types.
func (r *Registry) List(ctx context.Context) ([]Info, error) {
	all := map[string]found{}
	var errs []error
	for _, f := range r.families {
		kinds, err := f.List(ctx)
		errs = append(errs, err)
		for _, k := range kinds {
			name := strings.ToLower(k.Name)
			if _, taken := all[name]; !taken {
				all[name] = r.entry(k)
			}
		}
	}
	if r.promotes() { // its roles need no agent
		if k, err := r.Find(PromotionType); err == nil {
			all[strings.ToLower(k.Name)] = found{k, stamp(k.File)}
		}
	}
	r.mu.Lock()
	r.found = maps.Clone(all)
	r.mu.Unlock()
	list := make([]Info, 0, len(all)+len(r.fixed))
	for _, k := range r.fixed {
		list = append(list, k.Info)
	}
	for name, k := range all {
		if _, taken := r.fixed[name]; !taken {
			list = append(list, k.Info)
		}
	}
	slices.SortFunc(list, func(a, b Info) int { return cmp.Compare(a.Name, b.Name) })
	return list, errors.Join(errs...)
}

// Contained reports whether an empty scope proves that a resource of the type has stopped. It
// returns false for a type that cannot be found.
func (r *Registry) Contained(name string) bool {
	k, err := r.Find(name)
	return err == nil && k.Contained
}

// Validate checks the private properties of a resource of the named type. A missing property is not
// an error: a resource is stored before it is complete, and Online reports what it lacks. Unknown
// properties, and all properties of a type that this node lacks, may hold any value.
func (r *Registry) Validate(name string, properties Properties) error {
	k, err := r.Find(name)
	if err != nil {
		return nil //nolint:nilerr // another node may have the type
	}
	if err = cmp.Or(k.Validate(properties), k.checkNewHealthCheck(properties)); err != nil {
		return err
	}
	if strict, ok := k.Code.(newValueChecker); ok {
		return strict.CheckNew(k.Adapt(properties))
	}
	return nil
}

// newValueChecker is the code of a type that refuses some new values, but still starts a resource
// that has them. An upgrade then stops nothing that works.
type newValueChecker interface{ CheckNew(Properties) error }

// Complete checks that a resource has all the properties that it needs to come online, and that it
// can run with their values.
func (r *Registry) Complete(name string, properties Properties) error {
	k, err := r.Find(name)
	if err != nil {
		return err
	}
	if err = k.checkEachRequired(properties); err != nil {
		return &Failure{Retry: RetryNowhere, Err: err}
	}
	return k.Validate(properties)
}

func (i Info) checkEachRequired(properties Properties) error {
	for _, p := range i.Properties {
		if p.Required && properties.empty(p.Name) {
			return fmt.Errorf("property %s of a %s is not set", p.Name, i.Name)
		}
	}
	return nil
}

// CheckRequired returns an error if a resource lacks a property that it needs to come online.
func (i Info) CheckRequired(properties Properties) error {
	isSet := func(name string) bool { return !properties.empty(name) && properties.Get(name) != uint32(0) }
	if len(i.OneOf) > 0 && !slices.ContainsFunc(i.OneOf, isSet) {
		return fmt.Errorf("the type %s needs the property %s", i.Name, strings.Join(i.OneOf, " or "))
	}
	return i.checkEachRequired(properties)
}

// empty reports whether a property is missing, an empty string or an empty list.
func (p Properties) empty(name string) bool {
	switch v := p.Get(name).(type) {
	case nil:
		return true
	case string:
		return v == ""
	case []string:
		return len(v) == 0
	}
	return false
}

// Adapt converts property values to the Go types that their formats require. This is needed because
// a LONG is stored as a DWORD.
func (i Info) Adapt(properties Properties) Properties {
	var adapted Properties
	for _, p := range i.Properties {
		if p.Format != Long {
			continue
		}
		for name, v := range properties {
			if n, ok := v.(uint32); ok && strings.EqualFold(name, p.Name) {
				if adapted == nil {
					adapted = cloned(properties)
				}
				adapted[name] = int32(n)
			}
		}
	}
	if adapted == nil {
		return properties
	}
	return adapted
}

// IsImmediate reports whether the type has an Immediate property of that name.
func (i Info) IsImmediate(name string) bool {
	return slices.ContainsFunc(i.Properties, func(p Property) bool { return p.Immediate && strings.EqualFold(p.Name, name) })
}

// WithoutImmediate returns a copy of the properties that an instance reads when it is opened.
func (i Info) WithoutImmediate(properties Properties) Properties {
	rest := cloned(properties)
	maps.DeleteFunc(rest, func(name string, _ any) bool { return i.IsImmediate(name) })
	return rest
}

func cloned(p Properties) Properties {
	c := make(Properties, len(p))
	for name, v := range p {
		c[name] = v
	}
	return c
}

// Validate checks the private properties of a resource of this type.
func (i Info) Validate(properties Properties) error {
	properties = i.Adapt(properties)
	for _, p := range i.Properties {
		v := properties.Get(p.Name)
		if v == nil {
			continue
		}
		if err := p.valid(v); err != nil {
			return fmt.Errorf("property %s of a %s: %w", p.Name, i.Name, err)
		}
	}
	if i.Check == nil {
		return nil
	}
	return i.Check(properties)
}
