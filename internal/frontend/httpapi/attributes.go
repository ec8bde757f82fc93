package httpapi

import (
	"cmp"

	"clusd/clusdb/registry"
	"clusd/internal/api/attribute"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
)

func attributeRoutes() []route {
	ofNode := item{attributesTag, func(c *call, node string) (any, error) { return c.AttributesOf(node) }}
	return []route{
		reads("GET /attributes", "listAttributes", func(c *call) (any, error) { return c.Attributes() }),
		ofNode.reads("GET /nodes/{id}/attributes", "getNodeAttributes"),
		changes("PATCH /nodes/{id}/attributes", "setNodeAttributes", setNodeAttributes).tagged(ofNode.pathTag).withQuery("dryRun").withBody(),
	}
}

// attributesTag leaves out the lifetime reboot, because agents keep changing those attributes.
func attributesTag(_ *call, tx *registry.Tx, node string) (string, error) {
	_, all, err := admin.NodeAttributes(tx, node)
	if err != nil {
		return "", err
	}
	all.Reboot = nil
	return state.ValueTag(all)
}

func setNodeAttributes(c *call) (_ any, err error) {
	var in struct {
		Lifetime attribute.Lifetime
		Values   map[string]*string
	}
	node := c.pathName()
	c.rehearsal, err = c.flag("dryRun")
	switch err = cmp.Or(err, c.decode(&in)); {
	case err != nil:
		return nil, err
	case len(in.Values) == 0:
		return nil, invalid("the body needs the field values")
	case in.Lifetime == attribute.Reboot && c.ifMatch != nil && !c.ifMatch.any:
		return nil, invalid("the ETag does not cover the lifetime reboot: send the request without If-Match")
	}
	return c.ChangeAttributes(attribute.Change{Node: node, Lifetime: cmp.Or(in.Lifetime, attribute.Forever), Values: in.Values, DryRun: c.rehearsal})
}
