package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/names"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// columns prints a table as cluster.exe does: titles, dashes and fixed column widths.
func (x *call) columns(heading string, titles []string, widths []int, rows [][]string) {
	fmt.Fprintf(x.out, "%s\n\n", heading)
	line := func(cells []string) {
		var b strings.Builder
		for i, c := range cells {
			fmt.Fprintf(&b, "%-*s ", widths[i], printable.String(c))
		}
		fmt.Fprintln(x.out, strings.TrimRight(b.String(), " "))
	}
	line(titles)
	dashes := make([]string, len(widths))
	for i, w := range widths {
		dashes[i] = strings.Repeat("-", w)
	}
	line(dashes)
	for _, r := range rows {
		line(r)
	}
}

func checkpoints(function uint32) func(x *call) error {
	return func(x *call) error {
		return x.named(func(o *client.Object) error {
			list, err := o.Texts(function)
			for _, s := range list {
				fmt.Fprintln(x.out, printable.String(s))
			}
			return err
		})
	}
}

func (x *call) clusters() error {
	name, _, err := x.c.ClusterName()
	if err == nil {
		x.columns("Listing clusters that are known here:", []string{"Cluster Name"}, []int{15}, [][]string{{name}})
	}
	return err
}

func (x *call) version() error {
	name, _, err := x.c.ClusterName()
	if err != nil {
		return err
	}
	v, err := x.c.Version()
	if err != nil {
		return err
	}
	fmt.Fprintf(x.out, "Cluster Name: %s\nCluster Version: %d.%d (Build %d: %s)\nCluster Vendor: %s\n",
		printable.String(name), v.MajorVersion, v.MinorVersion, v.BuildNumber, printable.String(v.CSDVersion), printable.String(v.VendorID))
	return nil
}

func (x *call) showQuorum() error {
	q, err := x.c.QuorumResource()
	if err != nil {
		return err
	}
	x.columns("Listing the quorum resource:", []string{"Witness Resource Name", "Path", "Max Log Size"}, []int{21, 12, 12},
		[][]string{{q.Resource, q.Device, strconv.FormatUint(uint64(q.LogSize), 10)}})
	return nil
}

func (x *call) networkPriority() error {
	networks, err := ops.Rows(x.c, client.Networks, "Role", "Metric")
	if err != nil {
		return err
	}
	const role, metric = 2, 3
	var rows [][]string
	for _, r := range networks {
		if r[role] == "1" || r[role] == "3" { // the roles that carry cluster traffic
			rows = append(rows, []string{r[0], r[metric]})
		}
	}
	slices.SortStableFunc(rows, func(a, b []string) int {
		m, _ := strconv.Atoi(a[1])
		n, _ := strconv.Atoi(b[1])
		return m - n
	})
	x.columns("Listing internal networks by priority:", []string{"Network", "Metric"}, []int{40, 8}, rows)
	return nil
}

// listing returns the heading of a status table.
func (x *call) listing(plural string) string {
	if x.object != "" {
		return fmt.Sprintf("Listing status for %s '%s':", strings.TrimSuffix(plural, "s"), printable.String(x.object))
	}
	return "Listing status for all available " + plural + ":"
}

// only returns the row of the named object, or all rows if no object is named. It fails if the
// named object does not exist.
func (x *call) only(rows [][]string, err error) ([][]string, error) {
	if err != nil || x.object == "" {
		return rows, err
	}
	for _, r := range rows {
		if names.Equal(r[0], x.object) {
			return [][]string{r}, nil
		}
	}
	return nil, x.named(func(o *client.Object) error { // fetches the server's "not found" error
		_, err := o.Properties()
		return err
	})
}

func (x *call) nodeStatus() error {
	rows, err := x.only(ops.Rows(x.c, client.Nodes))
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i] = []string{r[0], fmt.Sprintf("%7s", r[2]), r[1]}
	}
	x.columns(x.listing("nodes"), []string{"Node", "Node ID", "Status"}, []int{14, 7, 21}, rows)
	return nil
}

// spaced returns cluster.exe's name for a state.
func spaced(state string) string {
	return strings.NewReplacer("PartialOnline", "Partially Online", "OnlinePending", "Online Pending", "OfflinePending", "Offline Pending").Replace(state)
}

func (x *call) groupStatus() error {
	groups, err := x.c.GroupList()
	var rows [][]string
	for i := range groups {
		g := &groups[i]
		rows = append(rows, []string{g.Name, g.Owner, spaced(client.Groups.StateName(g.State))})
	}
	rows, err = x.only(rows, err)
	if err != nil {
		return err
	}
	var shown [][]string
	for _, r := range rows {
		if node, given := x.given["node"]; !given || names.Equal(node, r[1]) {
			shown = append(shown, r)
		}
	}
	x.columns(x.listing("resource groups"), []string{"Group", "Node", "Status"}, []int{20, 15, 16}, shown)
	return nil
}

func (x *call) resourceStatus() error {
	resources, err := x.c.Resources()
	var rows [][]string
	for _, r := range resources {
		rows = append(rows, []string{r.Name, r.Group, r.Node, spaced(client.Resources.StateName(r.State))})
	}
	rows, err = x.only(rows, err)
	if err != nil {
		return err
	}
	x.resourceColumns(rows)
	return nil
}

func (x *call) networkStatus() error {
	rows, err := x.only(ops.Rows(x.c, client.Networks))
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i] = r[:2]
	}
	x.columns(x.listing("networks"), []string{"Network", "Status"}, []int{40, 12}, rows)
	return nil
}

// interfaces lists the interfaces of the named node or network, or all interfaces.
func (x *call) interfaces() error {
	if x.object != "" {
		if err := x.exists(x.noun.class, x.object); err != nil {
			return err
		}
	}
	all, err := ops.Rows(x.c, client.Interfaces, "Node", "Network")
	if err != nil {
		return err
	}
	node, network := x.given["node"], x.given["network"]
	switch x.noun.class {
	case client.Nodes:
		node = x.object
	case client.Networks:
		network = x.object
	}
	var rows [][]string
	for _, r := range all {
		if (node == "" || names.Equal(node, r[2])) && (network == "" || names.Equal(network, r[3])) &&
			(x.noun.class != client.Interfaces || x.object == "" || names.Equal(x.object, r[0])) {
			rows = append(rows, []string{r[2], r[3], r[1]})
		}
	}
	x.columns("Listing status for network interfaces:", []string{"Node", "Network", "Status"}, []int{15, 40, 12}, rows)
	return nil
}

func (x *call) types() error {
	names, err := x.c.Names(client.Types)
	if err != nil {
		return err
	}
	rows, err := x.only(slices.Collect(slices.Chunk(names, 1)), nil)
	if err == nil {
		x.columns("Listing all available resource types:", []string{"Resource Type"}, []int{40}, rows)
	}
	return err
}

func (x *call) owners() error {
	names, err := ops.Owners(x.c, x.noun.class, x.object)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, n := range names {
		rows = append(rows, []string{n})
	}
	x.columns(fmt.Sprintf("Listing owners for '%s':", printable.String(x.object)), []string{"Owner Nodes"}, []int{15}, rows)
	return nil
}

func (x *call) dependencies() error {
	return x.named(func(o *client.Object) error {
		names, err := x.c.Names(client.Resources)
		if err != nil {
			return err
		}
		e, err := o.Dependencies()
		var rows [][]string
		for _, name := range slices.Concat(client.Sets(e, names)...) {
			rows = append(rows, []string{name})
		}
		if err == nil {
			x.columns(fmt.Sprintf("Listing dependencies for '%s':", printable.String(x.object)), []string{"Resource"}, []int{20}, rows)
		}
		return err
	})
}

// showMaintenance prints the status of a resource, with a note if it is in maintenance mode.
func (x *call) showMaintenance() error {
	return x.named(func(o *client.Object) error {
		on, err := o.InMaintenance()
		if err != nil {
			return err
		}
		r, err := o.ResourceState()
		if err != nil {
			return err
		}
		state := spaced(client.Resources.StateName(r.State))
		if on {
			state += "(Maintenance)"
		}
		x.resourceColumns([][]string{{x.object, r.GroupName, r.NodeName, state}})
		return nil
	})
}

func (x *call) resourceColumns(rows [][]string) {
	x.columns(x.listing("resources"), []string{"Resource", "Group", "Node", "Status"}, []int{20, 20, 15, 16}, rows)
}

// log writes the nodes' logs to the directory given by /copy. Without /copy it prints them merged,
// because it cannot leave files on the nodes.
func (x *call) log() error {
	dir, copied := x.given["copy"]
	if copied {
		dir = cmp.Or(dir, ".")
	}
	span := time.Duration(x.number("span", 0)) * time.Minute
	return x.env.ShowLogs(x.context, x.out, x.errs, span, dir, strings.Fields(x.given["node"]))
}
