package opnums

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// allErrors lists the status codes in each method's section, except 0 and 6. An invalid handle
// causes a fault instead of status 6; see TestWrongHandles.
//
//go:embed testdata/errors.txt
var allErrors string

// world holds the fixtures of the error cases.
type world struct {
	*client
	t       *testing.T
	live    *liveServer
	other   *liveServer // the second node, in a pair
	node    wire.HNode  // this one
	down    wire.HNode  // a node that was never up
	core    wire.HGroup
	nameRes wire.HRes
	net     wire.HNetwork
	card    wire.HNetInterface
	key     wire.HKey
	cluster wire.HCluster
	then    func() bool // the case's postcondition, or nil

	mu   sync.Mutex
	n    int
	held map[string]resmon.Kind // by resource ID: the command that hangs; 0: Online fails
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, live: newLiveServer(t), held: map[string]resmon.Kind{}}
	w.client = w.live.client(administrator())
	w.live.addNode(t, "NODE2")
	o := openAllObjects(t, w.client)
	w.node, w.core, w.nameRes, w.net, w.card, w.cluster = o.node, o.group, o.res, o.net, o.iface, o.cluster
	w.down = must[wire.OpenNodeOut](t, w.client, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Node
	w.key = rootKey(t, w.client)
	w.live.monitor.Script(w.script)
	t.Cleanup(w.release)
	return w
}

// script decides the outcome of each monitor command.
func (w *world) script(c resmon.Command) fakemon.Behaviour {
	w.mu.Lock()
	defer w.mu.Unlock()
	kind, ok := w.held[c.Resource.ID]
	return fakemon.Behaviour{Hold: ok && kind == c.Kind, Fail: ok && kind == 0 && c.Kind == resmon.Online}
}

func (w *world) name(what string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.n++
	return fmt.Sprint(what, " ", w.n)
}

func (w *world) group() wire.HGroup { return w.makeGroup(w.t, w.name("group")) }

func (w *world) res() wire.HRes {
	return w.makeResource(w.t, w.group(), w.name("resource"), "Generic Service")
}

func (w *world) in(g wire.HGroup) wire.HRes {
	return w.makeResource(w.t, g, w.name("resource"), "Generic Service")
}

func (w *world) nameOf(r wire.HRes) string {
	return must[wire.GetResourceIDOut](w.t, w.client, 14, wire.GetResourceIDIn{Resource: r}).ID
}

// hold makes a resource's commands of one kind hang. Kind 0 makes the resource fail to come online.
func (w *world) hold(r wire.HRes, kind resmon.Kind) wire.HRes {
	id := w.nameOf(r)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.held[id] = kind
	return r
}

// release undoes hold for all resources. Hanging commands complete, and later ones do not hang.
func (w *world) release() {
	w.mu.Lock()
	clear(w.held)
	w.mu.Unlock()
	w.live.monitor.Release()
}

func (w *world) online(r wire.HRes) wire.HRes {
	w.t.Helper()
	must[wire.OnlineResourceOut](w.t, w.client, 17, wire.OnlineResourceIn{Resource: r})
	w.until(w.t, "online", r, failover.ResourceOnline)
	return r
}

// pending returns a resource that stays in the state OnlinePending.
func (w *world) pending() wire.HRes {
	r := w.hold(w.res(), resmon.Online)
	w.begin(r)
	return r
}

// begin starts to bring a resource online, without the method's wait.
func (w *world) begin(r wire.HRes) {
	w.t.Helper()
	ask := failover.Request{Kind: failover.RequestOnlineResource, Object: w.nameOf(r)}
	if code, err := w.live.engine.Do(w.t.Context(), registry.Who{}, ask); err != nil || win32.Status(code) != win32.ErrIOPending {
		w.t.Fatalf("begin: %v, %v", win32.Status(code), err)
	}
}

// failed returns a resource that has failed to come online and is not restarted.
func (w *world) failed() wire.HRes {
	r := w.hold(w.res(), 0)
	w.ask(w.t, r, 0x0140005e, proplist.Append(nil, []proplist.Property{proplist.One("RestartAction", proplist.SyntaxDWord, dword(0))}))
	must[wire.OnlineResourceOut](w.t, w.client, 17, wire.OnlineResourceIn{Resource: r})
	w.until(w.t, "failed", r, failover.ResourceFailed)
	return r
}

// groupOf1 is a group with one resource, and that resource.
func (w *world) groupOf1() (wire.HGroup, wire.HRes) {
	g := w.group()
	return g, w.in(g)
}

// pendingGroup returns a group whose resource stays in the state OnlinePending.
func (w *world) pendingGroup() wire.HGroup {
	g, r := w.groupOf1()
	w.hold(r, resmon.Online)
	w.begin(r)
	return g
}

// lock puts a resource into locked mode.
func (w *world) lock(r wire.HRes) { w.ask(w.t, r, admin.ControlSetLocked, dword(1)) }

func (w *world) depend(r, on wire.HRes) {
	w.t.Helper()
	in := wire.AddResourceDependencyIn{Resource: r, DependsOn: on}
	wantStatus(w.t, "depend", must[wire.AddResourceDependencyOut](w.t, w.client, 19, in).Status, 0)
}

// pair is two resources of a group.
func (w *world) pair() (first, second wire.HRes) {
	g := w.group()
	return w.in(g), w.in(g)
}

// linked is two resources of which the first depends on the second.
func (w *world) linked() (first, second wire.HRes) {
	first, second = w.pair()
	w.depend(first, second)
	return first, second
}

// orphan returns a resource whose provider may not run on the group's node.
func (w *world) orphan() wire.HRes {
	r, provider := w.linked()
	in := wire.RemoveResourceNodeIn{Resource: provider, Node: w.node}
	wantStatus(w.t, "possible owners", must[wire.RemoveResourceNodeOut](w.t, w.client, 24, in).Status, 0)
	return r
}

// dying returns a group whose forced deletion waits for a resource that does not go offline.
func (w *world) dying() wire.HGroup {
	g, r := w.groupOf1()
	w.hold(w.online(r), resmon.Offline)
	id := must[wire.GetGroupIDOut](w.t, w.client, 47, wire.GetGroupIDIn{Group: g}).ID
	var over sync.WaitGroup
	over.Go(func() {
		_, _ = w.live.engine.Do(w.t.Context(), registry.Who{}, failover.Request{Kind: failover.RequestHoldGroup, Object: id}) // until the test ends
	})
	w.t.Cleanup(over.Wait)
	w.wait("the deletion", func() bool {
		var live *failover.GroupLive
		err := w.live.db.View(w.t.Context(), func(tx *registry.Tx) (err error) {
			live, err = w.live.engine.ViewGroup(tx, id)
			return err
		})
		return err == nil && live != nil && live.Deleting != ""
	})
	return g
}

func (w *world) set() wire.HGroupSet {
	out := must[wire.CreateGroupSetOut](w.t, w.client, 163, wire.CreateGroupSetIn{GroupSetName: w.name("set")})
	wantStatus(w.t, "set", out.Status, 0)
	return out.GroupSet
}

// full is a set with a group.
func (w *world) full() (wire.HGroupSet, wire.HGroup) {
	s, g := w.set(), w.group()
	in := wire.AddGroupToGroupSetIn{GroupSet: s, Group: g}
	wantStatus(w.t, "add", must[wire.AddGroupToGroupSetOut](w.t, w.client, 167, in).Status, 0)
	return s, g
}

// antiAffine returns an offline group with a resource. An online group on the same node has the
// same anti-affinity class. The other node is down, so only ClusterEnforcedAntiAffinity keeps the
// two apart.
func (w *world) antiAffine() wire.HGroup {
	w.ask(w.t, w.cluster, 0x0740005e, proplist.Append(nil, []proplist.Property{proplist.One("ClusterEnforcedAntiAffinity", proplist.SyntaxDWord, dword(1))}))
	class := proplist.Append(nil, []proplist.Property{proplist.One("AntiAffinityClassNames", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ([]string{w.name("class")}))})
	g, r := w.groupOf1()
	other, _ := w.groupOf1()
	for _, x := range []wire.HGroup{g, other} {
		w.ask(w.t, x, 0x0340005e, class)
	}
	w.online(r)
	return other
}

// errorCase triggers one status code. request builds the request, and fill replaces its null
// handles. For code 0, ERROR_IO_PENDING also passes.
type errorCase struct {
	opnum   uint16
	code    win32.Status
	request func(w *world) any
}

// unprovoked gives the reason why a listed code has no case, or names the test that covers it. The
// key is the opnum (0 for all methods) and the code.
func unprovoked() map[[2]int]string {
	const (
		noVolumes = "no volume is shared between nodes here"
		old       = "it tells of a server that lacks the method, and none is missing"
		memory    = "a request is refused for its size long before memory runs out"
		sets      = "every node and member has group sets"
		gone      = "for a set that goes during the call; an update sees it or does not, and then says 5991"
		never     = "it always refuses, as in Windows"
		atOnce    = "nothing is left to wait for once it is accepted"
		starting  = "a node that is starting opens what it knows, as the text wants it"
		unnamed   = "the text names no condition"
	)
	return map[[2]int]string{
		{0, 8}: memory, {0, 1745}: old, {0, 1372}: noVolumes, {0, 5948}: noVolumes,
		{0, 1064}: "no part of the server fails by itself", {0, 5073}: "TestLeavingNode",
		{0, 5}: "TestAccessOfMethods",

		{10, 5023}: "5019 tells of the state", {20, 5023}: "TestVersion2States",
		{21, 5929}: "TestDependencyDepth", {24, 5042}: "TestPossibleOwners",
		{26, 5010}: "one of two codes for a name that is taken, and 183 is said", {43, 5013}: "for a group that goes during the call; 5012 is said",
		{25, 5928}: "TestQuorumResource", {184, 5928}: "TestQuorumResource", {19, 5069}: "TestQuorumResource",
		{21, 5069}: "TestQuorumResource", {109, 5069}: "TestQuorumResource",
		{29, 1338}: "TestCreateKeySecurity", {28, 5}: "TestDesiredAccessOfKeys", {39, 87}: "TestKeySecurity",
		{65, 259}: "TestUnblockAndClose", {65, 1}: "TestUnblockAndClose", {139, 259}: "TestUnblockAndClose", {139, 1}: "TestUnblockAndClose",
		{147, 259}: "TestUnblockAndClose", {147, 1}: "TestUnblockAndClose",
		{115, 259}: "TestBatchNotification", {138, 87}: "TestNotifyWrongFilters", {155, 87}: "TestNotifyWrongFilters",
		{113, 87}: "TestExecuteBatchFails", {145, 87}: "TestBatchRefuses", {157, 87}: "TestBatchRefuses",
		{134, 997}: atOnce, {41, 70}: starting, {119, 70}: starting, {164, 70}: starting,

		{166, 5992}: gone, {167, 5992}: gone, {169, 5992}: gone, {171, 5992}: gone, {172, 5992}: gone, {183, 5992}: gone,
		{167, 50}: sets, {168, 50}: sets, {169, 50}: sets, {171, 50}: sets, {172, 50}: sets, {183, 50}: sets, {172, 5980}: sets,
		{167, 145}: "it is said of sets that contain resources: no set could have a second group", {168, 145}: "TestLeaveGlobalSets", {183, 145}: unnamed, {179, 5019}: unnamed,
		{173, 1314}: "5 is said to whom a right is missing", {174, 1314}: "5 is said to whom a right is missing",
		{175, 1722}: "no other server is asked",
		{123, 997}:  noVolumes, {182, 997}: noVolumes, {182, 5001}: noVolumes, {182, 5008}: noVolumes, {182, 5964}: noVolumes, {182, 5965}: noVolumes,
		{72, 5019}: "no control code's section has it: what is online takes new properties with 5024", {73, 5019}: "as 72",

		{2, 0}: "TestSetClusterName", {39, 0}: "TestKeySecurity", {40, 0}: "TestKeySecurity", {6, 0}: "TestQuorumResource", {71, 0}: "TestEviction",
		{123, 0}: noVolumes, {182, 0}: noVolumes,
		{65, 0}: "TestNotifyCluster", {139, 0}: "TestNotifyEngine", {147, 0}: "TestNotifyEachFilter", {115, 0}: "TestBatchNotification",
		{4, 0}: never, {87, 0}: never, {104, 0}: never, {108, 0}: never, {185, 0}: never,
	}
}

// Every code that a section lists has a case, or an entry in unprovoked.
func TestErrorCodes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	tab, err := rows()
	if err != nil {
		t.Fatal(err)
	}
	have := map[[2]int]bool{}
	var late sync.WaitGroup // cases with pending states take seconds
	for _, c := range errorCases() {
		have[[2]int{int(c.opnum), int(c.code)}] = true
		if c.code == win32.ErrIOPending {
			request := c.request(w)
			late.Go(func() { w.live.client(administrator()).relay(w.client).expect(t, tab[c.opnum], request, c.code) })
			continue
		}
		w.provoke(tab[c.opnum], c)
	}
	late.Wait()
	for _, c := range slices.Concat(pairSuccesses(), pairErrors(), pairDrains()) { // TestErrorCodesOfPairs
		have[[2]int{int(c.opnum), int(c.code)}] = true
	}
	why := unprovoked()
	checkNamedTests(t, why)
	for _, o := range tab { // most methods succeed with handles alone
		if o != nil && !have[[2]int{int(o.opnum), 0}] && why[[2]int{int(o.opnum), 0}] == "" {
			request := requests()[o.opnum]
			if request == nil {
				request = o.frame().request()
			}
			w.provoke(o, errorCase{o.opnum, 0, func(*world) any { return request }})
		}
	}
	listed := map[[2]int]bool{}
	for line := range strings.Lines(allErrors) {
		var opnum int
		fields := strings.Fields(line)
		fmt.Sscan(fields[0], &opnum)
		for _, f := range fields[1:] {
			var code int
			fmt.Sscan(f, &code)
			listed[[2]int{opnum, code}] = true
			if have[[2]int{opnum, code}] || why[[2]int{opnum, code}] != "" || why[[2]int{0, code}] != "" || goneCode(tab[opnum], win32.Status(code)) ||
				win32.Status(code) == win32.ErrSharingPaused && tab[opnum].access.rule().state == clusdb.StateReadWrite { // TestReadOnlyNode
				continue
			}
			t.Errorf("opnum %d %s: no case for %v", opnum, tab[opnum].name, win32.Status(code))
		}
	}
	for of := range why {
		if have[of] || of[0] != 0 && of[1] != 0 && !listed[of] {
			t.Errorf("opnum %d, code %d: unused entry in unprovoked", of[0], of[1])
		}
	}
}

// checkNamedTests checks that the tests that the reasons name exist.
func checkNamedTests(t *testing.T, why map[[2]int]string) {
	t.Helper()
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var all []byte
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	for of, reason := range why {
		if strings.HasPrefix(reason, "Test") && !bytes.Contains(all, []byte("\nfunc "+reason+"(")) {
			t.Errorf("opnum %d, code %d: there is no %s", of[0], of[1], reason)
		}
	}
}

// provoke carries out a case.
func (w *world) provoke(o *op, c errorCase) {
	w.t.Helper()
	w.then = nil
	request := w.fill(c.request(w))
	w.expect(w.t, o, request, c.code)
	if w.then != nil {
		w.wait(o.name, w.then)
	}
}

func (c *client) expect(t *testing.T, o *op, request any, want win32.Status) {
	t.Helper()
	got, err := c.answerTo(t, o, request)
	if err != nil || got != want && (want != 0 || got != win32.ErrIOPending) {
		t.Errorf("%s: %v, %v, want %v", o.name, got, err, want)
	}
}

// goneCode reports whether a code means that a handle's object was deleted. TestDeletedObjects
// covers those codes.
func goneCode(o *op, code win32.Status) bool {
	for _, h := range o.shape.handles {
		if h.object == nil {
			continue
		}
		for class := schema.ClassNode; class <= schema.ClassGroupSet; class++ {
			if class != schema.ClassResourceType && reflect.TypeOf(object{Class: class}.handle()) == h.object && admin.MissingStatus(class).Deleted == code {
				return true
			}
		}
	}
	return false
}

// relay lets a client use the handles of another.
func (c *client) relay(of *client) *client {
	c.assoc = of.assoc
	return c
}
