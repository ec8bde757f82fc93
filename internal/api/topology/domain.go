package topology

import (
	"cmp"
	"slices"

	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// DomainEdit changes one fault domain. Nil and zero fields leave their setting unchanged. A node
// cannot be created, renamed or deleted.
type DomainEdit struct {
	Verb        Verb       `json:"verb"`
	Name        string     `json:"name"` // or ID
	Type        DomainType `json:"type,omitempty"`
	NewName     string     `json:"newName,omitempty"`
	Parent      *string    `json:"parent,omitempty"` // name or ID; empty for none
	Description *string    `json:"description,omitempty"`
	Location    *string    `json:"location,omitempty"`
}

const domainNoun = "fault domain"

// Domain returns the fault domain with a name or ID, or nil. A node that has joined under the name
// of another domain is found by its ID.
func (c *Config) Domain(name string) *Domain {
	return cmp.Or(c.find(name, false), c.find(name, true))
}

// find searches either the nodes or the other domains.
func (c *Config) find(name string, node bool) *Domain {
	for i := range c.Domains {
		if d := &c.Domains[i]; name != "" && (d.Type == Node) == node && (names.Equal(d.Name, name) || names.Equal(d.ID, name)) {
			return d
		}
	}
	return nil
}

// Children returns the domains directly inside a domain, or the outermost ones for nil.
func (c *Config) Children(of *Domain) (children []Domain) {
	for _, d := range c.Domains {
		if of == nil && d.Parent == "" || of != nil && of.Type < d.Type && of.Name == d.Parent {
			children = append(children, d)
		}
	}
	return children
}

// Path returns the domains that contain d, outermost first, in the form "Site:Berlin".
func (c *Config) Path(d *Domain) (path []string) {
	for above := c.find(d.Parent, false); above != nil && above.Type < d.Type; above = c.find(d.Parent, false) {
		d = above
		path = slices.Insert(path, 0, d.Type.String()+":"+d.Name)
	}
	return path
}

// DomainError is a refusal together with the fault domain that has to be corrected.
type DomainError struct {
	Domain string
	Err    error
}

func (e *DomainError) Error() string { return e.Err.Error() }

func (e *DomainError) Unwrap() error { return e.Err }

// editDomains checks the parents last, so that the order of the edits does not matter.
func (c *Config) editDomains(change *Change) error {
	if change.OnlyDomains {
		c.keepOnly(change.Domains)
	}
	for i := range change.Domains {
		if err := c.editDomain(&change.Domains[i]); err != nil {
			return &DomainError{change.Domains[i].Name, err}
		}
	}
	for i := range c.Domains {
		d := &c.Domains[i]
		if d.Parent == "" {
			continue
		}
		parent := c.Domain(d.Parent)
		switch {
		case parent == nil:
			return &DomainError{d.Name, reason.Errorf(win32.ErrFileNotFound, "there is no fault domain %.100q to contain %q", d.Parent, d.Name)}
		case parent.Type >= d.Type:
			return &DomainError{d.Name, reason.Errorf(win32.ErrInvalidParameter, "%s %q cannot be inside %s %q: the order is site, rack, chassis, node",
				names.Fold(d.Type.String()), d.Name, names.Fold(parent.Type.String()), parent.Name)}
		}
		d.Parent = parent.Name
	}
	return nil
}

func (c *Config) keepOnly(edits []DomainEdit) {
	named := map[string]bool{}
	for _, e := range edits {
		named[names.Fold(e.Name)] = named[names.Fold(e.Name)] || e.Type != Node
	}
	c.Domains = slices.DeleteFunc(c.Domains, func(d Domain) bool { return d.Type != Node && !named[names.Fold(d.Name)] })
	for i := range c.Domains {
		c.Domains[i].Parent = ""
	}
}

func (c *Config) editDomain(e *DomainEdit) error {
	d := c.Domain(e.Name)
	if e.Type == Node {
		if d = c.find(e.Name, true); d == nil {
			return reason.Errorf(win32.ErrClusterNodeNotFound, "there is no node %.100q; a node becomes a fault domain when it joins", e.Name)
		}
	}
	if err := e.Verb.check(domainNoun, e.Name, d != nil); err != nil {
		return err
	}
	switch {
	case d != nil && d.Type == Node && (e.Verb == Delete || e.NewName != "" && !names.Equal(e.NewName, d.Name) || cmp.Or(e.Type, Node) != Node):
		return reason.Errorf(win32.ErrInvalidParameter, "%q is a node: only its parent, description and location can change", d.Name)
	case e.Verb == Delete:
		return c.deleteDomain(*d)
	case (d == nil || d.Type != Node && e.Type != 0) && !e.Type.Contains():
		return reason.Errorf(win32.ErrInvalidParameter, "fault domain %.100q needs one of the types Site, Rack and Chassis", e.Name)
	case d == nil:
		if err := c.checkNew(e.Name); err != nil {
			return err
		}
		c.Domains = append(c.Domains, Domain{Name: e.Name})
		d = &c.Domains[len(c.Domains)-1]
	}
	for _, text := range []struct{ from, to *string }{{e.Description, &d.Description}, {e.Location, &d.Location}} {
		if text.from == nil || *text.from == *text.to {
			continue
		}
		if !printable(*text.from, MaxText) {
			return reason.Errorf(win32.ErrInvalidParameter, "the description and location of %q are one line of at most %d characters", d.Name, MaxText)
		}
		*text.to = *text.from
	}
	d.Type, d.Parent = cmp.Or(e.Type, d.Type), *cmp.Or(e.Parent, &d.Parent)
	if e.NewName == "" || d.Type == Node {
		return nil
	}
	return c.rename(d, e.NewName)
}

func (c *Config) checkNew(name string) error {
	count := 0
	for i := range c.Domains {
		if c.Domains[i].Type != Node {
			count++
		}
	}
	if count >= MaxDomains {
		return reason.Errorf(win32.ErrNoSystemResources, "a cluster has at most %d sites, racks and chassis", MaxDomains)
	}
	return checkName(domainNoun, name)
}

func (c *Config) deleteDomain(d Domain) error {
	if children := c.Children(&d); len(children) > 0 {
		return reason.Errorf(win32.ErrDirNotEmpty, "fault domain %q still contains %q: give that another parent first", d.Name, children[0].Name)
	}
	c.Domains = slices.DeleteFunc(c.Domains, func(other Domain) bool { return other == d })
	return nil
}

func (c *Config) rename(d *Domain, name string) error {
	other := c.Domain(name)
	if err := cmp.Or(checkName(domainNoun, name), Create.check(domainNoun, name, other != nil && other != d)); err != nil {
		return err
	}
	for i := range c.Domains {
		if names.Equal(c.Domains[i].Parent, d.Name) {
			c.Domains[i].Parent = name
		}
	}
	d.Name = name
	return nil
}
