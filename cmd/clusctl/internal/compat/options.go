package main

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

	"clusd/opnums/client"
)

// compatNouns is the grammar: the cluster itself first, then the classes. The first option of each is what happens without one.
func compatNouns() []compatNoun {
	own := []compatOption{{"prop[erties]", "usedefault", (*compat).common}, {"priv[properties]", "usedefault", (*compat).private}}
	rename := compatOption{"ren[ame]", "", func(x *compat) error {
		return x.gone(func(o *client.Object) error { return o.Rename(x.value) })
	}}
	remove := compatOption{"del[ete]", "type", func(x *compat) error {
		return x.gone((*client.Object).Delete)
	}}
	return []compatNoun{
		{"", client.Clusters, append(own[:2:2],
			compatOption{"list", "", (*compat).clusters},
			compatOption{"ver[sion]", "", (*compat).version},
			compatOption{"ren[ame]", "", func(x *compat) error { return x.c.RenameCluster(x.value) }},
			compatOption{"quorum[resource]", "path maxlogsize", (*compat).quorum},
			compatOption{"listnetpri[ority]", "", (*compat).networkPriority},
			elsewhere("setnetpri[ority]", "This order follows the metrics now: clusctl network set NAME Metric=NUMBER"),
			elsewhere("create", "A cluster is made on its first node: clusd form", "ipaddr[ess]", "node", "verb[ose]", "unattend[ed]", "min[imum]"),
			elsewhere("add[nodes]", "A node is added on that node: clusd join", "verb[ose]", "unattend[ed]", "min[imum]", "password"),
			elsewhere("setfail[ureactions]", "What a dead service leads to is in the unit of systemd"),
			elsewhere("reg[admin]ext", "There are no extensions of administration tools here"),
			elsewhere("unreg[admin]ext", "There are no extensions of administration tools here"),
			elsewhere("changepass[word]", "The service has no account with a password", "skipdc", "force", "test", "quiet"),
		)},
		{"node", client.Nodes, append([]compatOption{
			{"stat[us]", "", (*compat).nodeStatus},
			{"pause", "wait", (*compat).pause},
			{"resume", "wait", (*compat).resume},
			{"evict", "wait", (*compat).evict},
			elsewhere("force[cleanup]", "A node forgets its cluster there: clusd leave", "wait"),
			elsewhere("start", "The service is started there: systemctl restart clusd", "wait"),
			elsewhere("stop", "The service is stopped there: systemctl stop clusd", "wait"),
			{"listinter[faces]", "", (*compat).interfaces},
		}, own...)},
		{"group", client.Groups, append([]compatOption{
			{"stat[us]", "node", (*compat).groupStatus},
			{"create", "", func(x *compat) error { return x.made(x.c.CreateGroup(x.object, 0)) }},
			remove, rename,
			{"move[to]", "wait", (*compat).move},
			{"on[line]", "wait", (*compat).online},
			{"off[line]", "wait", (*compat).offline},
			{"listowners", "", (*compat).owners},
			{"setowners", "", (*compat).setOwners},
		}, own...)},
		{"restype", client.Types, append([]compatOption{
			{"list", "", (*compat).types},
			{"listowners", "", (*compat).owners},
			{"create", "dll[name] type isalive looksalive", (*compat).createType},
			remove,
		}, own...)},
		{"res[ource]", client.Resources, append([]compatOption{
			{"stat[us]", "", (*compat).resourceStatus},
			{"create", "group type separate", (*compat).createResource},
			remove, rename,
			{"fail", "", works(once(fails))},
			{"on[line]", "wait", (*compat).online},
			{"off[line]", "wait", (*compat).offline},
			{"move[to]", "", works(toOther(existsAlready, client.Groups, (*client.Object).ChangeGroup))},
			{"maint[enancemode]", "", func(x *compat) error {
				return x.named(func(o *client.Object) error { return o.Maintenance(!strings.EqualFold(x.value, "off")) })
			}},
			{"addowner", "", works(toOther(ownerAlready, client.Nodes, (*client.Object).AddOwner))},
			{"removeowner", "", works(toOther(noOwner, client.Nodes, (*client.Object).RemoveOwner))},
			{"listowners", "", (*compat).owners},
			{"listdep[endencies]", "", (*compat).dependencies},
			{"adddep[endency]", "", works(toOther(dependsOnIt, client.Resources, (*client.Object).AddDependency))},
			{"removedep[endency]", "", works(toOther(noDependency, client.Resources, (*client.Object).RemoveDependency))},
			{"check[points]", "", checkpoints(0xa9)},
			{"cryptocheck[points]", "", checkpoints(0xb5)},
			{"addcheck[points]", "", changeCheckpoint(0x4000a2, (*client.Object).AddCheckpoint)},
			{"removecheck[points]", "", changeCheckpoint(0x4000a6, (*client.Object).Tell)},
			{"addcryptocheck[points]", "", changeCheckpoint(0x4000ae, (*client.Object).AddCheckpoint)},
			{"removecryptocheck[points]", "", changeCheckpoint(0x4000b2, (*client.Object).Tell)},
		}, own...)},
		{"netint[erface]", client.Interfaces, []compatOption{
			{"stat[us]", "node net[work]", (*compat).interfaces},
			{"prop[erties]", "usedefault node net[work]", (*compat).common},
			{"priv[properties]", "usedefault node net[work]", (*compat).private},
		}},
		{"net[work]", client.Networks, append([]compatOption{{"stat[us]", "", (*compat).networkStatus}, rename, {"listinter[faces]", "", (*compat).interfaces}}, own...)},
		{"log", client.Clusters, []compatOption{
			{"g[enerate]", "copy span node size level", (*compat).log},
			{"size", "level", setLog("size")},
			{"level", "", setLog("level")},
		}},
	}
}

// elsewhere is an option that cannot be done from here, and says where.
func elsewhere(word, where string, with ...string) compatOption {
	return compatOption{word, strings.Join(with, " "), func(*compat) error { return usage("%s.", where) }}
}

// works makes an option of work with the object, whose argument is the option's.
func works(do work) func(x *compat) error {
	return func(x *compat) error {
		return x.named(func(o *client.Object) error { return do(x.c, o, []string{x.value}) })
	}
}

func checkpoints(function uint32) func(x *compat) error {
	return func(x *compat) error {
		return x.named(func(o *client.Object) error {
			list, err := o.Texts(function)
			for _, s := range list {
				fmt.Fprintln(x.out, visible(s))
			}
			return err
		})
	}
}

func changeCheckpoint(function uint32, change func(*client.Object, uint32, string) error) func(x *compat) error {
	return func(x *compat) error {
		return x.named(func(o *client.Object) error { return change(o, function, x.value) })
	}
}

func (x *compat) clusters() error {
	name, _, err := x.c.ClusterName()
	x.columns("Listing clusters that are known here:", []string{"Cluster Name"}, []int{15}, [][]string{{name}})
	return err
}

func (x *compat) version() error {
	name, _, err := x.c.ClusterName()
	if err != nil {
		return err
	}
	v, err := x.c.Version()
	if err != nil {
		return err
	}
	fmt.Fprintf(x.out, "Cluster Name: %s\nCluster Version: %d.%d (Build %d: %s)\nCluster Vendor: %s\n",
		visible(name), v.MajorVersion, v.MinorVersion, v.BuildNumber, v.CSDVersion, v.VendorID)
	return nil
}

func (x *compat) quorum() error {
	if x.value == "" {
		q, err := x.c.QuorumResource()
		if err != nil {
			return err
		}
		x.columns("Listing the quorum resource:", []string{"Witness Resource Name", "Path", "Max Log Size"}, []int{21, 12, 12},
			[][]string{{q.Resource, q.Device, strconv.FormatUint(uint64(q.LogSize), 10)}})
		return nil
	}
	size, err := strconv.ParseUint(cmp.Or(x.given["maxlogsize"], "1"), 10, 22) // 1 makes client.WithWitness
	if err != nil {
		return usage("/maxlogsize takes a number of kilobytes, not %q.", x.given["maxlogsize"])
	}
	return x.c.With(client.Resources, x.value, func(o *client.Object) error { return o.SetQuorumResource(x.given["path"], uint32(size)<<10) })
}

func (x *compat) networkPriority() error {
	t, err := listNetworks(x.c)
	if err != nil {
		return err
	}
	const metric, role = 5, 2
	var rows [][]string
	for _, r := range t.rows {
		if strings.HasPrefix(r[role], "cluster") {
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

// listing is the heading of a list of all objects or of one.
func (x *compat) listing(plural string) string {
	if x.object != "" {
		return fmt.Sprintf("Listing status for %s '%s':", strings.TrimSuffix(plural, "s"), visible(x.object))
	}
	return "Listing status for all available " + plural + ":"
}

// only keeps the rows of the object named; none is an error.
func (x *compat) only(t *table, err error) ([][]string, error) {
	if err != nil || x.object == "" {
		return t.rows, err
	}
	for _, r := range t.rows {
		if strings.EqualFold(r[0], x.object) {
			return [][]string{r}, nil
		}
	}
	return nil, x.named(func(o *client.Object) error { // says that there is none
		_, err := o.Properties()
		return err
	})
}

func (x *compat) nodeStatus() error {
	rows, err := x.only(listNodes(x.c))
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i] = []string{r[0], fmt.Sprintf("%7s", r[2]), r[1]}
	}
	x.columns(x.listing("nodes"), []string{"Node", "Node ID", "Status"}, []int{14, 7, 21}, rows)
	return nil
}

// spaced gives a state in the words of cluster.exe.
func spaced(state string) string {
	return strings.NewReplacer("PartialOnline", "Partially Online", "OnlinePending", "Online Pending", "OfflinePending", "Offline Pending").Replace(state)
}

func (x *compat) groupStatus() error {
	rows, err := x.only(listGroups(x.c))
	if err != nil {
		return err
	}
	var shown [][]string
	for _, r := range rows {
		if node, given := x.given["node"]; !given || strings.EqualFold(node, r[2]) {
			shown = append(shown, []string{r[0], r[2], spaced(r[1])})
		}
	}
	x.columns(x.listing("resource groups"), []string{"Group", "Node", "Status"}, []int{20, 15, 16}, shown)
	return nil
}

func (x *compat) resourceStatus() error {
	rows, err := x.only(listResources(x.c))
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i] = []string{r[0], r[2], r[3], spaced(r[1])}
	}
	x.columns(x.listing("resources"), []string{"Resource", "Group", "Node", "Status"}, []int{20, 20, 15, 16}, rows)
	return nil
}

func (x *compat) networkStatus() error {
	rows, err := x.only(listNetworks(x.c))
	if err != nil {
		return err
	}
	for i, r := range rows {
		rows[i] = r[:2]
	}
	x.columns(x.listing("networks"), []string{"Network", "Status"}, []int{40, 12}, rows)
	return nil
}

// interfaces lists those of a node or network that is named, or all.
func (x *compat) interfaces() error {
	t, err := listInterfaces(x.c)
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
	for _, r := range t.rows {
		if (node == "" || strings.EqualFold(node, r[2])) && (network == "" || strings.EqualFold(network, r[3])) &&
			(x.noun.class != client.Interfaces || x.object == "" || strings.EqualFold(x.object, r[0])) {
			rows = append(rows, []string{r[2], r[3], r[1]})
		}
	}
	x.columns("Listing status for network interfaces:", []string{"Node", "Network", "Status"}, []int{15, 40, 12}, rows)
	return nil
}

func (x *compat) types() error {
	t, err := listTypes(x.c)
	if err != nil {
		return err
	}
	rows, err := x.only(t, nil)
	for i, r := range rows {
		rows[i] = r[:1]
	}
	x.columns("Listing all available resource types:", []string{"Resource Type"}, []int{40}, rows)
	return err
}

func (x *compat) owners() error {
	if x.object == "" {
		return usage("This takes the name of a %s.", fullWord(x.noun.word))
	}
	names, err := owners(x.c, x.noun.class, x.object)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, n := range names {
		rows = append(rows, []string{n})
	}
	x.columns(fmt.Sprintf("Listing owners for '%s':", visible(x.object)), []string{"Owner Nodes"}, []int{15}, rows)
	return nil
}

func (x *compat) setOwners() error {
	return x.named(func(o *client.Object) error { return o.SetPreferredOwners(strings.Split(x.value, ",")) })
}

func (x *compat) dependencies() error {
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
			x.columns(fmt.Sprintf("Listing dependencies for '%s':", visible(x.object)), []string{"Resource"}, []int{20}, rows)
		}
		return err
	})
}

func (x *compat) createResource() error {
	if x.object == "" || x.given["group"] == "" || x.given["type"] == "" {
		return usage("This takes a name, /group and /type.")
	}
	if err := x.made(x.c.CreateResource(x.given["group"], x.object, x.given["type"])); err != nil {
		return err
	}
	if _, separate := x.given["separate"]; !separate {
		return nil
	}
	return x.named(func(o *client.Object) error { return setProperties(o, []string{"SeparateMonitor=1"}) })
}

func (x *compat) createType() error {
	number := func(name string, least uint32) (uint32, error) {
		n, err := strconv.ParseUint(x.given[name], 10, 32)
		if x.given[name] == "" {
			return least, nil
		}
		if err != nil {
			return 0, usage("/%s takes milliseconds, not %q.", name, x.given[name])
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

// setLog is an option that sets a property of the logs, with the others that are given.
func setLog(option string) func(x *compat) error {
	return func(x *compat) error {
		x.given[option] = x.value
		return x.logProperties()
	}
}

// logProperties sets how many megabytes a log has, and how much goes into it, if that is given.
func (x *compat) logProperties() error {
	var list []string
	for _, p := range [][2]string{{"size", "ClusterLogSize"}, {"level", "ClusterLogLevel"}} {
		if value, given := x.given[p[0]]; given {
			list = append(list, p[1]+"="+value)
		}
	}
	if len(list) == 0 {
		return nil
	}
	return setProperties(x.c.Cluster(), list)
}

// log writes the logs of the nodes into files where /copy says, or prints them merged: there is no directory of the nodes to leave them in.
func (x *compat) log() error {
	minutes, err := strconv.ParseUint("0"+x.given["span"], 10, 31)
	if err != nil {
		return usage("/span takes minutes, not %q.", x.given["span"])
	}
	if err = x.logProperties(); err != nil {
		return err
	}
	dir, copied := x.given["copy"]
	if copied {
		dir = cmp.Or(dir, ".")
	}
	return x.app.showLogs(x.context, x.out, os.Stderr, time.Duration(minutes)*time.Minute, dir, strings.Fields(x.given["node"]))
}

// waiting does something and waits for a state: with /wait so many seconds, or with none for ever; without it as long as cluster.exe does, and
// it is no failure when that was not long enough.
func (x *compat) waiting(do func(o *client.Object) error, until func(string) bool) (err error) {
	text, wait := x.given["wait"]
	seconds := map[*client.Class]uint64{client.Resources: 10, client.Groups: 20}[x.noun.class]
	if text != "" {
		if seconds, err = strconv.ParseUint(text, 10, 31); err != nil {
			return usage("/wait takes seconds, not %q.", text)
		}
	}
	err = x.named(func(o *client.Object) error { return x.tries.note(do(o)) })
	heard := x.tries.lost && errors.Is(err, invalidState) // the first try was
	if err != nil && !heard {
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
		switch pause(ctx, 100*time.Millisecond); {
		case ctx.Err() != nil && wait:
			return fail(exitTimeout, "The operation has not been completed in time; it goes on.")
		case ctx.Err() != nil:
			return nil
		}
	}
}

func (x *compat) online() error {
	if x.value != "" { // the node on which a group shall be, which takes no other request while it moves
		if err := x.move(); err != nil {
			return err
		}
	}
	opnum := uint16(17)
	if x.noun.class == client.Groups {
		opnum = 49
	}
	return x.waiting(func(o *client.Object) error { return o.Do(opnum) }, is("Online", "Failed", "PartialOnline"))
}

func (x *compat) offline() error {
	return x.waiting((*client.Object).Offline, is("Offline", "Failed"))
}

func (x *compat) move() error {
	if x.moving == nil {
		x.moving = moveGroup(0)
	}
	return x.waiting(func(o *client.Object) error { return x.moving(x.c, o, strings.Fields(x.value)) }, is("Online", "Offline", "Failed", "PartialOnline"))
}

func (x *compat) pause() error {
	return x.waiting(func(o *client.Object) error { return o.Pause(false) }, is("Paused"))
}

func (x *compat) resume() error {
	return x.waiting(func(o *client.Object) error { return o.Resume(0) }, is("Up"))
}

func (x *compat) evict() error { return x.gone((*client.Object).Evict) }

// gone does something after which there is no object of the name.
func (x *compat) gone(do func(o *client.Object) error) error {
	err := x.named(func(o *client.Object) error { return x.tries.note(do(o)) })
	if x.tries.done(x.noun.class, err) {
		return nil
	}
	return err
}

// made is the error of a call that makes something, unless an earlier try did so.
func (x *compat) made(err error) error {
	if x.tries.lost && client.Exists(err) {
		return nil
	}
	return x.tries.note(err)
}
