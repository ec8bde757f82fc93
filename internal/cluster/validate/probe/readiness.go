package probe

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/resmon/types"
)

// readinessTimeout limits the programs and daemons that one check of readiness asks.
const readinessTimeout = 30 * time.Second

// Readiness returns, by resource ID, what would keep resources from starting on this node. It makes
// the checks of a validation, on the node's own replica. A missing type is left out, because the
// planner knows of it. It also has boot check the same resources.
func Readiness(ctx context.Context, db *clusdb.DB, findType func(string) (types.Info, error), boot *BootWatch) (map[string]health.Obstacle, error) {
	var all []resource
	var nodes []schema.Node
	err := db.Local(func(tx *registry.Tx) (err error) {
		if nodes, err = schema.Nodes(tx); err != nil {
			return err
		}
		all, err = loadResources(tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()
	id := strconv.FormatUint(uint64(db.NodeID()), 10)
	if self := slices.IndexFunc(nodes, func(n schema.Node) bool { return n.ID == db.NodeID() }); self >= 0 {
		boot.ask(newMachine(all, findType), ownable(all, id), nodes[self].Name)
	}
	return newMachine(all, findType).obstacles(ctx, all, id), nil
}

func (m *machine) obstacles(ctx context.Context, all []resource, node string) map[string]health.Obstacle {
	obstacles := map[string]health.Obstacle{}
	providers := map[string][]*resource{} // by group: the members that may bring files along
	for i := range all {
		if r := &all[i]; r.mayProvideFiles() {
			providers[r.group] = append(providers[r.group], r)
		}
	}
	dangers := &hazards{machine: m}
	for _, r := range ownable(all, node) {
		if m.hasType(r.kind) != nil {
			continue
		}
		err := m.hasFiles(ctx, r)
		if err == nil || errors.Is(err, errMoves) {
			if o := dangers.of(r); o.Problem != "" {
				obstacles[r.id] = o
			}
			continue
		}
		o := health.Obstacle{Problem: shorten(err.Error()), Advice: "fix that there, or correct the resource's properties or possible owners"}
		if risk, isRisk := errors.AsType[*riskError](err); isRisk {
			o.Advice, o.Doubt = shorten(asClause(risk.advice)), !risk.fatal
		}
		if errors.Is(err, errMissing) && slices.ContainsFunc(providers[r.group], r.dependsOn) {
			o.Advice, o.Doubt = "ignore this if a resource that it depends on provides the file", true
		}
		obstacles[r.id] = o
	}
	return obstacles
}

// mayProvideFiles reports whether a resource may mount or create files that clusd does not know of.
func (r *resource) mayProvideFiles() bool {
	kind := strings.ToLower(r.kind)
	known := []string{"ip address", "ipv6 address", "network name", "physical disk", "storage pool", "ocf:heartbeat:ipaddr2", "ocf:heartbeat:filesystem"}
	return !slices.Contains(known, kind)
}

func (r *resource) dependsOn(provider *resource) bool {
	return strings.Contains(r.dependencies, provider.id)
}

// asClause turns a sentence of advice into the form that findings have.
func asClause(sentence string) string {
	if sentence == "" {
		return ""
	}
	return strings.ToLower(sentence[:1]) + strings.TrimSuffix(sentence[1:], ".")
}
