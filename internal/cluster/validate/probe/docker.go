package probe

import (
	"context"
	"slices"
	"strings"

	"clusd/internal/cluster/validate"
	"clusd/internal/host/docker"
	"clusd/internal/host/unitgate"
)

// restartPolicies returns the containers of clustered units that this node's Docker restarts by
// itself. It finds only containers that exist, and none if Docker or systemd does not answer.
func (m *machine) restartPolicies(ctx context.Context, all []resource) (found []validate.RestartPolicy) {
	isService := func(r resource) bool { return strings.EqualFold(r.kind, "Generic Service") }
	if !slices.ContainsFunc(all, isService) {
		return nil
	}
	containers, _ := docker.Docker.List(ctx)
	containers = slices.DeleteFunc(containers, func(c docker.Container) bool { return c.Policy == "" })
	for i := range all {
		r := &all[i]
		if len(containers) == 0 || !isService(*r) {
			continue
		}
		stack := showUnit(ctx, r.properties.Text("ServiceName")).Commands().Stack()
		for _, c := range stack.Select(containers) {
			if stack.Engine == docker.Docker && len(found) < maxLacks {
				found = append(found, validate.RestartPolicy{Resource: shorten(r.name), Container: shorten(c.Name), Policy: shorten(c.Policy)})
			}
		}
	}
	return found
}

// showUnit returns the commands of a unit, as far as systemd tells them.
func showUnit(ctx context.Context, name string) *docker.Unit {
	conn, err := unitgate.Connect(ctx)
	if err != nil {
		return &docker.Unit{}
	}
	defer conn.Close()
	properties, _ := conn.GetAllPropertiesContext(ctx, unitgate.Name(name))
	return docker.NewUnit(properties)
}
