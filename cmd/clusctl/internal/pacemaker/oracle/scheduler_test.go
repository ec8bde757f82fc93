//go:build system || long

package oracle

import (
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Results of an OCF action.
const (
	success         = 0
	genericError    = 1
	notRunning      = 7
	runningPromoted = 8
	failedPromoted  = 9
)

// result returns an entry of a resource's history. Its digest is that of no parameters.
func result(resource, operation string, call, interval, expected, got int) string {
	key := fmt.Sprintf("1:1:%d:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx", expected)
	return fmt.Sprintf(`<lrm_rsc_op id="%s_%s_%d" operation_key="%[1]s_%[2]s_%[3]d" operation=%[2]q interval="%[3]d" call-id="%[4]d" rc-code="%[5]d" op-status="0" `+
		`transition-key=%[6]q transition-magic="0:%[5]d;%[6]s" crm_feature_set="3.16.2" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>`,
		resource, operation, interval, call, got, key)
}

func history(r replica, p placement, e event) string {
	const interval = 10_000
	primary, runs := p[r]
	failed := e.kind == failure && e.replica == r
	switch {
	case !runs:
		return result(r.resource, "monitor", 1, 0, notRunning, notRunning)
	case primary && failed:
		return result(r.resource, promote, 1, 0, success, success) + result(r.resource, "monitor", 2, interval, runningPromoted, failedPromoted)
	case primary:
		return result(r.resource, promote, 1, 0, success, success)
	case failed:
		return result(r.resource, start, 1, 0, success, success) + result(r.resource, "monitor", 2, interval, success, genericError)
	}
	return result(r.resource, start, 1, 0, success, success)
}

// status returns the status section for a placement that an event has just hit.
func (c *cib) status(p placement, e event) string {
	var b strings.Builder
	for i, n := range nodes {
		state := `in_ccm="true" crmd="online" join="member"`
		if e.is(nodeLoss, n) {
			state = `in_ccm="false" crmd="offline" join="down"`
		}
		fmt.Fprintf(&b, `<node_state id="%d" uname=%q %s expected="member"><transient_attributes id="%[1]d"><instance_attributes id="%[2]s-t">`, i+1, n, state)
		fmt.Fprintf(&b, `<nvpair id="%s-score" name="master-%s" value="%d"/>`, n, primaryClone, c.scores[n])
		if e.is(drain, n) {
			b.WriteString(`<nvpair id="standby" name="standby" value="on"/>`)
		}
		if e.is(shutdown, n) {
			b.WriteString(`<nvpair id="shutdown" name="shutdown" value="1"/>`)
		}
		fmt.Fprintf(&b, `</instance_attributes></transient_attributes><lrm id="%d"><lrm_resources>`, i+1)
		for _, x := range c.items {
			for _, r := range x.members {
				fmt.Fprintf(&b, `<lrm_resource id=%q class="ocf" provider="test" type="Agent">%s</lrm_resource>`, r, history(replica{r, n}, p, e))
			}
		}
		b.WriteString("</lrm_resources></lrm></node_state>\n")
	}
	return "<status>" + b.String() + "</status>"
}

// vertex is an action of a transition graph. Only those named rsc_op reach an agent.
type vertex struct {
	XMLName   xml.Name
	ID        string `xml:"id,attr"`
	Operation string `xml:"operation,attr"`
	Node      string `xml:"on_node,attr"`
	Primitive struct {
		ID string `xml:"id,attr"`
	} `xml:"primitive"`
	Attributes struct {
		List []xml.Attr `xml:",any,attr"`
	} `xml:"attributes"`
}

func (v *vertex) notify(name string) (value string, ok bool) {
	for _, a := range v.Attributes.List {
		if a.Name.Local == "CRM_meta_notify_"+name {
			return strings.Join(slices.Sorted(slices.Values(strings.Fields(a.Value))), " "), true
		}
	}
	return "", false
}

type vertices struct {
	List []vertex `xml:",any"`
}

type graph struct {
	Synapses []struct {
		Actions vertices   `xml:"action_set"`
		Inputs  []vertices `xml:"inputs>trigger"`
	} `xml:"synapse"`
}

// transitions has Pacemaker's answers by the SHA-256 of their CIBs. The mutants repeat most CIBs,
// and crm_simulate takes nearly all the time of the tests.
var transitions sync.Map

// schedule returns Pacemaker's transition. The caller must not change it.
func (c *cib) schedule(t *testing.T, p placement, e event) *transition {
	t.Helper()
	configuration := c.String()
	if e.kind == switchover { // what `pcs resource move --promoted` adds
		configuration = strings.Replace(configuration, "</constraints>",
			fmt.Sprintf(`<rsc_location id="move" rsc="%s-clone" role="Promoted" node=%q score="INFINITY"/></constraints>`, primaryClone, e.node), 1)
	}
	text := `<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.2" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1">` +
		configuration + c.status(p, e) + "</cib>"
	key := sha256.Sum256([]byte(text))
	if known, ok := transitions.Load(key); ok {
		return known.(*transition)
	}
	answer := simulate(t, text)
	transitions.Store(key, answer)
	return answer
}

// simulate runs crm_simulate for a CIB.
func simulate(t *testing.T, text string) *transition {
	t.Helper()
	dir := t.TempDir()
	in, out := filepath.Join(dir, "cib.xml"), filepath.Join(dir, "graph.xml")
	if err := os.WriteFile(in, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "crm_simulate", "--xml-file", in, "--run", "--save-graph", out)
	cmd.Env = append(os.Environ(), "CIB_shadow_dir="+dir)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("crm_simulate: %v\n%s\n%s", err, output, text)
	}
	var g graph
	data, err := os.ReadFile(out)
	if err == nil {
		err = xml.Unmarshal(data, &g)
	}
	if err != nil {
		t.Fatal(err)
	}
	return g.transition()
}

func (g *graph) transition() *transition {
	t := &transition{lists: map[action]lists{}}
	ids, inputs := map[action]string{}, map[string][]string{}
	for _, s := range g.Synapses {
		v := &s.Actions.List[0]
		for _, trigger := range s.Inputs {
			inputs[v.ID] = append(inputs[v.ID], trigger.List[0].ID)
		}
		resource, _, _ := strings.Cut(v.Primitive.ID, ":")
		a := action{replica: replica{resource, v.Node}, operation: v.Operation}
		if v.Operation == "notify" {
			a.operation, _ = v.notify("operation")
			a.notice, _ = v.notify("type")
		}
		if v.XMLName.Local != "rsc_op" || !slices.Contains(operations, a.operation) {
			continue
		}
		t.actions, ids[a] = append(t.actions, a), v.ID
		if _, notifies := v.notify("active_uname"); notifies {
			t.lists[a] = lists{}
			for _, name := range listNames {
				t.lists[a][name], _ = v.notify(name + "_uname")
			}
		}
	}
	slices.SortStableFunc(t.actions, func(a, b action) int {
		return slices.Index(operations, a.operation) - slices.Index(operations, b.operation)
	})
	t.before = func(first, second action) bool {
		earlier := slices.Clone(inputs[ids[second]])
		for i := 0; i < len(earlier); i++ {
			for _, id := range inputs[earlier[i]] {
				if !slices.Contains(earlier, id) {
					earlier = append(earlier, id)
				}
			}
		}
		return slices.Contains(earlier, ids[first])
	}
	return t
}
