package replay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/recording"
	"clusd/internal/frontend/recorder"
	"clusd/opnums/proplist"
)

// volatileFields differ from run to run, and are not compared.
var volatileFields = []string{"LastWriteTime", "StateSequence"}

// comparison collects the differences between two answers.
type comparison struct {
	*mapping
	differences []string
}

// compareAnswers describes how the target's answer differs from the recorded one. It learns the IDs
// that it meets.
func (m *mapping) compareAnswers(want, got *recording.Call) []string {
	if outcome(want) != outcome(got) {
		return []string{fmt.Sprintf("%s, recorded %s", outcome(got), outcome(want))}
	}
	if want.Out == nil || strings.HasSuffix(want.Control, "_TIME") {
		return nil
	}
	c := comparison{mapping: m}
	c.values("out", joinIDs(decode(want.Out)), joinIDs(decode(got.Out)))
	return c.differences
}

func outcome(call *recording.Call) string {
	if call.Fault != 0 {
		return fmt.Sprintf("fault %#x", call.Fault)
	}
	return fmt.Sprintf("status %d", call.Status)
}

// decode keeps numbers of 64 bits exact. Invalid JSON is nil.
func decode(data json.RawMessage) (v any) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if d.Decode(&v) != nil {
		return nil
	}
	return v
}

// joinIDs moves the IDs of an answer with parallel lists into the list of names. Two clusters list
// their objects in different orders, so only the names can pair the IDs.
func joinIDs(answer any) any {
	out, _ := answer.(map[string]any)
	idList, _ := out["IDEnum"].(map[string]any)
	nameList, _ := out["NameEnum"].(map[string]any)
	ids, _ := idList["Entries"].([]any)
	names, _ := nameList["Entries"].([]any)
	if len(ids) != len(names) {
		return answer
	}
	for i := range names {
		if entry, ok := names[i].(map[string]any); ok {
			entry["ID"] = ids[i]
		}
	}
	delete(idList, "Entries")
	return answer
}

func (c *comparison) differ(path string, want, got any) {
	show := func(v any) []byte {
		text, _ := recording.Marshal(v) // v was JSON
		return text
	}
	c.differences = append(c.differences, fmt.Sprintf("%s is %.300s, recorded %.300s", path, show(got), show(want)))
}

func (c *comparison) values(path string, want, got any) {
	same := false
	switch w := want.(type) {
	case map[string]any:
		var g map[string]any
		if g, same = got.(map[string]any); same {
			c.objects(path, w, g)
		}
	case []any:
		var g []any
		if g, same = got.([]any); same {
			c.lists(path, w, g)
		}
	case string:
		g, isText := got.(string)
		c.learnIDs(w, g)
		areHandles := strings.HasPrefix(w, recorder.HandlePrefix) && strings.HasPrefix(g, recorder.HandlePrefix)
		same = areHandles || isText && c.text(w) == g
	default:
		same = want == got
	}
	if !same {
		c.differ(path, want, got)
	}
}

func (c *comparison) objects(path string, want, got map[string]any) {
	all := maps.Clone(want)
	maps.Copy(all, got)
	isTime := want["syntax"] == json.Number(fmt.Sprint(uint32(proplist.SyntaxFileTime)))
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if slices.Contains(volatileFields, key) || isTime && key == "number" {
			continue
		}
		c.values(path+"."+key, want[key], got[key])
	}
}

// lists compares elements with the same name, or else those at the same position. The order counts
// only for properties and commands: the order of objects depends on their IDs.
func (c *comparison) lists(path string, want, got []any) {
	wantNames, gotNames := namesOf(want, c.text), namesOf(got, func(s string) string { return s })
	if wantNames == nil || gotNames == nil {
		if len(want) != len(got) {
			c.differ(path, want, got)
			return
		}
		for i := range want {
			c.values(fmt.Sprintf("%s[%d]", path, i), want[i], got[i])
		}
		return
	}
	before := len(c.differences)
	for _, name := range gotNames {
		if !slices.Contains(wantNames, name) {
			c.differences = append(c.differences, fmt.Sprintf("%s has %q, which was not recorded", path, name))
		}
	}
	for _, name := range wantNames {
		if !slices.Contains(gotNames, name) {
			c.differences = append(c.differences, fmt.Sprintf("%s lacks %q", path, name))
		}
	}
	if ordered := !strings.HasSuffix(path, ".Entries"); ordered && len(c.differences) == before && !slices.Equal(wantNames, gotNames) {
		c.differ("the order of "+path, wantNames, gotNames)
	}
	for i, name := range wantNames {
		if at := slices.Index(gotNames, name); at >= 0 {
			c.values(fmt.Sprintf("%s[%s]", path, name), want[i], got[at])
		}
	}
}

// namesOf returns the names of a list's elements. It returns nil unless each has a name of its own
// that is no generated ID.
func namesOf(list []any, translate func(string) string) []string {
	names, seen := []string{}, map[string]bool{}
	for _, element := range list {
		fields, _ := element.(map[string]any)
		ofObject, _ := fields["Name"].(string)
		ofProperty, _ := fields["name"].(string)
		name := cmp.Or(ofObject, ofProperty)
		if name == "" || seen[name] || guid.MatchString(name) {
			return nil
		}
		names, seen[name] = append(names, translate(name)), true
	}
	return names
}
