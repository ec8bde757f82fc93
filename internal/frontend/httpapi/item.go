package httpapi

import (
	"clusd/clusdb/registry"
)

// item reads one of the settings that have a name but are no object, such as a clone or a rule.
type item struct {
	tag  func(c *call, tx *registry.Tx, name string) (string, error)
	read func(c *call, name string) (any, error)
}

// pathName returns the name in the path, and mentions it in the audit log.
func (c *call) pathName() string {
	name := c.r.PathValue("id")
	c.mention(name)
	return name
}

func (i item) pathTag(c *call, tx *registry.Tx) (string, error) {
	return i.tag(c, tx, c.r.PathValue("id"))
}

// reads returns the route that shows the item of the path.
func (i item) reads(pattern, name string) route {
	return reads(pattern, name, func(c *call) (any, error) { return i.read(c, c.pathName()) }).tagged(i.pathTag)
}

// changes returns a route that takes If-Match and dryRun.
func (i item) changes(pattern, name string, h handler) route {
	return changes(pattern, name, h).tagged(i.pathTag).rehearsable()
}

// after answers a change that has returned err, with the item as it is now.
func (i item) after(c *call, name string, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return c.showChanged(
		func(c *call, tx *registry.Tx) (string, error) { return i.tag(c, tx, name) },
		func(c *call) (any, error) { return i.read(c, name) })
}
