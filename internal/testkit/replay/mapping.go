package replay

import (
	"encoding/json"
	"reflect"
	"regexp"
	"strings"

	"clusd/msrpc/ndr"
)

// guid matches the IDs that a cluster generates.
var guid = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// mapping translates what differs between the recorded cluster and the target. All keys are those of
// the recording; names and IDs are in lower case.
type mapping struct {
	handles map[string]ndr.Handle
	names   map[string]string // of the cluster and its nodes
	ids     map[string]string
}

func newMapping() *mapping {
	return &mapping{handles: map[string]ndr.Handle{}, names: map[string]string{}, ids: map[string]string{}}
}

func (m *mapping) addName(recorded, live string) {
	if !strings.EqualFold(recorded, live) {
		m.names[strings.ToLower(recorded)] = live
	}
}

// text returns a recorded text with the target's name and IDs.
func (m *mapping) text(recorded string) string {
	label, _, _ := strings.Cut(recorded, ".") // a full name keeps its suffix
	if live, ok := m.names[strings.ToLower(label)]; ok {
		return live + recorded[len(label):]
	}
	return guid.ReplaceAllStringFunc(recorded, func(id string) string {
		if live, ok := m.ids[strings.ToLower(id)]; ok {
			return live
		}
		return id
	})
}

// learnIDs pairs the IDs of two answers to the same call. The first pair of an ID stays.
func (m *mapping) learnIDs(recorded, live string) {
	from, to := guid.FindAllString(recorded, -1), guid.FindAllString(live, -1)
	for i := range min(len(from), len(to)) {
		if id := strings.ToLower(from[i]); m.ids[id] == "" {
			m.ids[id] = to[i]
		}
	}
}

func isHandle(t reflect.Type) bool {
	return t.Kind() == reflect.Array && t.ConvertibleTo(reflect.TypeFor[ndr.Handle]())
}

// learnHandles pairs the handles of a recorded response with those of the target's.
func (m *mapping) learnHandles(recorded json.RawMessage, live reflect.Value) {
	var fields map[string]any
	if json.Unmarshal(recorded, &fields) != nil { // the call had a fault
		return
	}
	for f, v := range live.Fields() {
		if name, ok := fields[f.Name].(string); ok && isHandle(f.Type) && !v.IsZero() {
			m.handles[name] = v.Convert(reflect.TypeFor[ndr.Handle]()).Interface().(ndr.Handle)
		}
	}
}
