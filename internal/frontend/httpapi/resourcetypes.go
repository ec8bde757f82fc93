package httpapi

import (
	"cmp"
	"strings"

	"clusd/clusdb/schema"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
)

func resourceTypeRoutes() []route {
	const class = schema.ClassResourceType
	return append(
		objectRoutes("/resource-types", "ResourceType", class, (*state.Reader).ResourceType,
			func(s *state.Snapshot) *state.Table[state.ResourceType] { return s.ResourceTypes }),
		creates("POST /resource-types", "createResourceType", createResourceType).rehearsable(),
		changesObject(class, "DELETE /resource-types/{id}", "deleteResourceType", deleteResourceType).rehearsable(),
		reads("GET /resource-types/{id}/parameters", "getParameters", on(class, getParameters)),
	)
}

func createResourceType(c *call) (any, error) {
	in := struct {
		Name, DisplayName, Handler string
		LooksAlive, IsAlive        uint32
	}{LooksAlive: 5000, IsAlive: 60000}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if c.mention(in.Name); in.Handler == "" || strings.ContainsRune(in.Handler, 0) {
		return nil, invalid("the body needs the name of a file in the field handler")
	}
	err := c.CreateResourceType(admin.ResourceType{
		Name: in.Name, DisplayName: cmp.Or(in.DisplayName, in.Name), DLLName: in.Handler, LooksAlive: in.LooksAlive, IsAlive: in.IsAlive,
	})
	return done, err
}

func deleteResourceType(c *call, o admin.Named) (any, error) { return nil, c.DeleteResourceType(o.ID) }
