package main

import (
	"clusd/internal/api/bulk"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

func (a *app) featureOperations() map[string]moduleOperation {
	return map[string]moduleOperation{"create": answering(a, createForModule)}
}

// moduleObject is a group or a resource to create.
type moduleObject struct {
	bulk.Object
	Settings []string // NAME=VALUE
}

// createForModule creates groups and resources in one transaction.
func createForModule(c *client.Client, r *struct{ Objects []moduleObject }) (_ any, err error) {
	objects := make([]bulk.Object, len(r.Objects))
	for i := range objects {
		objects[i] = r.Objects[i].Object
		if settings := r.Objects[i].Settings; len(settings) > 0 {
			if objects[i].Properties, err = ops.PlannedProperties(c, &objects[i], settings); err != nil {
				return nil, err
			}
		}
	}
	return nil, ops.CreateObjects(c, objects...)
}
