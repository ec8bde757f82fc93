package compat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// grammar returns the nouns, starting with the cluster. The first option of each noun is its
// default.
func grammar() []nounSpec {
	own := []optionSpec{{"prop[erties]", "usedefault", (*call).common}, {"priv[properties]", "usedefault", (*call).private}}
	rename := optionSpec{"ren[ame]", "", func(x *call) error {
		return x.gone(func(o *client.Object) error { return o.Rename(x.value) })
	}}
	remove := optionSpec{"del[ete]", "type", func(x *call) error {
		return x.gone((*client.Object).Delete)
	}}
	return []nounSpec{
		{"", client.Clusters, append(own[:2:2],
			optionSpec{"list", "", (*call).clusters},
			optionSpec{"ver[sion]", "", (*call).version},
			optionSpec{"ren[ame]", "", func(x *call) error { return x.c.RenameCluster(x.value) }},
			optionSpec{"quorum[resource]", "path maxlogsize", (*call).quorum},
			optionSpec{"listnetpri[ority]", "", (*call).networkPriority},
			unsupported("setnetpri[ority]", "The order follows the network metrics: clusctl network set NAME Metric=NUMBER"),
			unsupported("create", "To create a cluster, run clusd form on its first node", "ipaddr[ess]", "node", "verb[ose]", "unattend[ed]", "min[imum]"),
			unsupported("add[nodes]", "To add a node, run clusd join on it", "verb[ose]", "unattend[ed]", "min[imum]", "password"),
			unsupported("setfail[ureactions]", "Failure actions are configured in the systemd unit"),
			unsupported("reg[admin]ext", "Administration tool extensions are not supported"),
			unsupported("unreg[admin]ext", "Administration tool extensions are not supported"),
			unsupported("changepass[word]", "The service has no account with a password", "skipdc", "force", "test", "quiet"),
		)},
		{"node", client.Nodes, append([]optionSpec{
			{"stat[us]", "", (*call).nodeStatus},
			{"pause", "wait", (*call).pause},
			{"resume", "wait", (*call).resume},
			{"evict", "wait", (*call).evict},
			unsupported("force[cleanup]", "To clean up a node, run clusd leave on it", "wait"),
			unsupported("start", "To start a node, run systemctl restart clusd on it", "wait"),
			unsupported("stop", "To stop a node, run systemctl stop clusd on it", "wait"),
			{"listinter[faces]", "", (*call).interfaces},
		}, own...)},
		{"group", client.Groups, append([]optionSpec{
			{"stat[us]", "node", (*call).groupStatus},
			{"create", "", func(x *call) error { return x.made(x.c.CreateGroup(x.object, 0)) }},
			remove, rename,
			{"move[to]", "wait", (*call).move},
			{"on[line]", "wait", (*call).online},
			{"off[line]", "wait", (*call).offline},
			{"listowners", "", (*call).owners},
			{"setowners", "", (*call).setOwners},
		}, own...)},
		{"restype", client.Types, append([]optionSpec{
			{"list", "", (*call).types},
			{"listowners", "", (*call).owners},
			{"create", "dll[name] type isalive looksalive", (*call).createType},
			remove,
		}, own...)},
		{"res[ource]", client.Resources, append([]optionSpec{
			{"stat[us]", "", (*call).resourceStatus},
			{"create", "group type separate", (*call).createResource},
			remove, rename,
			{"fail", "", runAction(ops.AtMostOnce(ops.FailResource))},
			{"on[line]", "wait", (*call).online},
			{"off[line]", "wait", (*call).offline},
			{"move[to]", "", runAction(ops.WithOther(win32.ErrAlreadyExists, client.Groups, (*client.Object).ChangeGroup))},
			{"maint[enancemode]", "", func(x *call) error {
				return x.named(func(o *client.Object) error { return o.Maintenance(!strings.EqualFold(x.value, "off")) })
			}},
			{"addowner", "", runAction(ops.WithOther(win32.ErrObjectAlreadyExists, client.Nodes, (*client.Object).AddOwner))},
			{"removeowner", "", runAction(ops.WithOther(win32.ErrClusterNodeNotFound, client.Nodes, (*client.Object).RemoveOwner))},
			{"listowners", "", (*call).owners},
			{"listdep[endencies]", "", (*call).dependencies},
			{"adddep[endency]", "", runAction(ops.WithOther(win32.ErrDependencyAlreadyExists, client.Resources, (*client.Object).AddDependency))},
			{"removedep[endency]", "", runAction(ops.WithOther(win32.ErrDependencyNotFound, client.Resources, (*client.Object).RemoveDependency))},
			{"check[points]", "", checkpoints(0xa9)},
			{"cryptocheck[points]", "", checkpoints(0xb5)},
			{"addcheck[points]", "", changeCheckpoint(0x4000a2, (*client.Object).AddCheckpoint)},
			{"removecheck[points]", "", changeCheckpoint(0x4000a6, (*client.Object).Tell)},
			{"addcryptocheck[points]", "", changeCheckpoint(0x4000ae, (*client.Object).AddCheckpoint)},
			{"removecryptocheck[points]", "", changeCheckpoint(0x4000b2, (*client.Object).Tell)},
		}, own...)},
		{"netint[erface]", client.Interfaces, []optionSpec{
			{"stat[us]", "node net[work]", (*call).interfaces},
			{"prop[erties]", "usedefault node net[work]", (*call).common},
			{"priv[properties]", "usedefault node net[work]", (*call).private},
		}},
		{"net[work]", client.Networks, append([]optionSpec{{"stat[us]", "", (*call).networkStatus}, rename, {"listinter[faces]", "", (*call).interfaces}}, own...)},
		{"log", client.Clusters, []optionSpec{
			{"g[enerate]", "copy span node size level", (*call).log},
			{"size", "level", setLog("size")},
			{"level", "", setLog("level")},
		}},
	}
}

// unsupported returns an option that fails with a hint at the alternative.
func unsupported(word, where string, with ...string) optionSpec {
	return optionSpec{word, strings.Join(with, " "), func(*call) error { return exit.Usagef("%s.", where) }}
}

// runAction adapts an action to an option. The option's value is the action's argument.
func runAction(do ops.Action) func(x *call) error {
	return func(x *call) error {
		return x.named(func(o *client.Object) error { return do(x.c, o, []string{x.value}) })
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

func changeCheckpoint(function uint32, change func(*client.Object, uint32, string) error) func(x *call) error {
	return func(x *call) error {
		return x.named(func(o *client.Object) error { return change(o, function, x.value) })
	}
}

func (x *call) clusters() error {
	name, _, err := x.c.ClusterName()
	x.columns("Listing clusters that are known here:", []string{"Cluster Name"}, []int{15}, [][]string{{name}})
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
		printable.String(name), v.MajorVersion, v.MinorVersion, v.BuildNumber, v.CSDVersion, v.VendorID)
	return nil
}

func (x *call) quorum() error {
	if x.value == "" {
		q, err := x.c.QuorumResource()
		if err != nil {
			return err
		}
		x.columns("Listing the quorum resource:", []string{"Witness Resource Name", "Path", "Max Log Size"}, []int{21, 12, 12},
			[][]string{{q.Resource, q.Device, strconv.FormatUint(uint64(q.LogSize), 10)}})
		return nil
	}
	size, err := strconv.ParseUint(cmp.Or(x.given["maxlogsize"], "1"), 10, 22) // 1 KB is client.WithWitness
	if err != nil {
		return exit.Usagef("/maxlogsize takes a number of kilobytes, not %q.", x.given["maxlogsize"])
	}
	return x.c.With(client.Resources, x.value, func(o *client.Object) error { return o.SetQuorumResource(x.given["path"], uint32(size)<<10) })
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
		if strings.EqualFold(r[0], x.object) {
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
		if node, given := x.given["node"]; !given || strings.EqualFold(node, r[1]) {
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
	x.columns(x.listing("resources"), []string{"Resource", "Group", "Node", "Status"}, []int{20, 20, 15, 16}, rows)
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
		if (node == "" || strings.EqualFold(node, r[2])) && (network == "" || strings.EqualFold(network, r[3])) &&
			(x.noun.class != client.Interfaces || x.object == "" || strings.EqualFold(x.object, r[0])) {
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
	x.columns("Listing all available resource types:", []string{"Resource Type"}, []int{40}, rows)
	return err
}

func (x *call) owners() error {
	if x.object == "" {
		return exit.Usagef("This option requires the name of a %s.", fullWord(x.noun.word))
	}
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

func (x *call) setOwners() error {
	return x.named(func(o *client.Object) error { return o.SetPreferredOwners(strings.Split(x.value, ",")) })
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

func (x *call) createResource() error {
	if x.object == "" || x.given["group"] == "" || x.given["type"] == "" {
		return exit.Usagef("This option requires a name, /group and /type.")
	}
	if err := x.made(x.c.CreateResource(x.given["group"], x.object, x.given["type"])); err != nil {
		return err
	}
	if _, separate := x.given["separate"]; !separate {
		return nil
	}
	return x.named(func(o *client.Object) error { return ops.SetProperties(o, []string{"SeparateMonitor=1"}) })
}

func (x *call) createType() error {
	number := func(name string, fallback uint32) (uint32, error) {
		n, err := strconv.ParseUint(x.given[name], 10, 32)
		if x.given[name] == "" {
			return fallback, nil
		}
		if err != nil {
			return 0, exit.Usagef("/%s takes milliseconds, not %q.", name, x.given[name])
		}
		return uint32(n), nil
	}
	looks, err := number("looksalive", 5000)
	if err != nil {
		return err
	}
	is, err := number("isalive", 60000)
	if err != nil {
		return err
	}
	display := x.given["type"]
	if display == "" {
		display = x.object
	}
	return x.made(x.c.CreateType(x.object, display, x.given["dllname"], looks, is))
}

// setLog returns an option that sets one log property, together with any others on the command
// line.
func setLog(option string) func(x *call) error {
	return func(x *call) error {
		x.given[option] = x.value
		return x.logProperties()
	}
}

// logProperties sets the log's size in megabytes and its level, if they are given.
func (x *call) logProperties() error {
	var list []string
	for _, p := range [][2]string{{"size", "ClusterLogSize"}, {"level", "ClusterLogLevel"}} {
		if value, given := x.given[p[0]]; given {
			list = append(list, p[1]+"="+value)
		}
	}
	if len(list) == 0 {
		return nil
	}
	return ops.SetProperties(x.c.Cluster(), list)
}

// log writes the nodes' logs to the directory given by /copy. Without /copy it prints them merged,
// because it cannot leave files on the nodes.
func (x *call) log() error {
	minutes, err := strconv.ParseUint("0"+x.given["span"], 10, 31)
	if err != nil {
		return exit.Usagef("/span takes minutes, not %q.", x.given["span"])
	}
	if err = x.logProperties(); err != nil {
		return err
	}
	dir, copied := x.given["copy"]
	if copied {
		dir = cmp.Or(dir, ".")
	}
	return x.env.ShowLogs(x.context, x.out, os.Stderr, time.Duration(minutes)*time.Minute, dir, strings.Fields(x.given["node"]))
}

// waiting calls do and waits for a state. /wait:N waits N seconds and /wait waits without a limit.
// Without /wait it waits as long as cluster.exe does, and a timeout is not an error.
func (x *call) waiting(do func(o *client.Object) error, until func(string) bool) (err error) {
	text, wait := x.given["wait"]
	seconds := map[*client.Class]uint64{client.Resources: 10, client.Groups: 20}[x.noun.class]
	if text != "" {
		if seconds, err = strconv.ParseUint(text, 10, 31); err != nil {
			return exit.Usagef("/wait takes seconds, not %q.", text)
		}
	}
	err = x.named(func(o *client.Object) error { return x.tries.Note(do(o)) })
	received := x.tries.Lost && errors.Is(err, win32.ErrInvalidState) // the first attempt succeeded
	if err != nil && !received {
		return err
	}
	ctx := x.context
	if !wait || text != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
		defer cancel()
	}
	for {
		state := ""
		err = x.named(func(o *client.Object) (err error) {
			state, _, err = o.State()
			return err
		})
		if err != nil || until(state) {
			return err
		}
		switch ops.Sleep(ctx, 100*time.Millisecond); {
		case ctx.Err() != nil && wait:
			return exit.Errorf(exit.Timeout, "The operation did not finish in time and is still running.")
		case ctx.Err() != nil:
			return nil
		}
	}
}

func (x *call) online() error {
	if x.value != "" { // move to the named node first; a moving group accepts no other request
		if err := x.move(); err != nil {
			return err
		}
	}
	opnum := uint16(17)
	if x.noun.class == client.Groups {
		opnum = 49
	}
	return x.waiting(func(o *client.Object) error { return o.Do(opnum) }, ops.StateIn("Online", "Failed", "PartialOnline"))
}

func (x *call) offline() error {
	return x.waiting((*client.Object).Offline, ops.StateIn("Offline", "Failed"))
}

func (x *call) move() error {
	if x.moving == nil {
		x.moving = ops.MoveGroup(0)
	}
	return x.waiting(func(o *client.Object) error { return x.moving(x.c, o, strings.Fields(x.value)) }, ops.StateIn("Online", "Offline", "Failed", "PartialOnline"))
}

func (x *call) pause() error {
	return x.waiting(func(o *client.Object) error { return o.Pause(false) }, ops.StateIn("Paused"))
}

func (x *call) resume() error {
	return x.waiting(func(o *client.Object) error { return o.Resume(0) }, ops.StateIn("Up"))
}

func (x *call) evict() error { return x.gone((*client.Object).Evict) }

// gone runs an operation after which the object's name no longer exists.
func (x *call) gone(do func(o *client.Object) error) error {
	err := x.named(func(o *client.Object) error { return x.tries.Note(do(o)) })
	if x.tries.Done(x.noun.class, err) {
		return nil
	}
	return err
}

// made filters the error of a create call. "Already exists" is success if an earlier attempt lost
// its response.
func (x *call) made(err error) error {
	if x.tries.Lost && client.Exists(err) {
		return nil
	}
	return x.tries.Note(err)
}
