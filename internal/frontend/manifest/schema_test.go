package manifest

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

const docs = "../../../docs/"

func readDoc(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(docs + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

type schemaObject struct {
	Properties  map[string]json.RawMessage
	Definitions map[string]schemaObject
}

// The Go types, the decoder with its help, the schema and the manual have the same keys.
func TestKeysAgree(t *testing.T) {
	var schema schemaObject
	if err := json.Unmarshal([]byte(readDoc(t, "manifest.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	checkKeys(t, "the file", manifestFields(), schema)
	checkKeys(t, "a group", groupFields(), schema.Definitions["group"])
	checkKeys(t, "a resource", resourceFields(), schema.Definitions["resource"])
	checkKeys(t, "a group set", setFields(), schema.Definitions["groupSet"])
	checkKeys(t, "a clone", cloneFields(), schema.Definitions["clone"])
	checkKeys(t, "a node", nodeFields(), schema.Definitions["node"])
	checkKeys(t, "an affinity rule", ruleFields(), schema.Definitions["affinityRule"])
	checkKeys(t, "a fault domain", domainFields(), schema.Definitions["faultDomain"])
}

func checkKeys[T any](t *testing.T, what string, fields []field[T], schema schemaObject) {
	t.Helper()
	var want []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); key != "" {
			want = append(want, key)
		}
	}
	got := map[string][]string{"schema": slices.Collect(maps.Keys(schema.Properties)), "decoder": nil, "manual": nil}
	for _, f := range fields {
		got["decoder"] = append(got["decoder"], f.key)
	}
	_, section, _ := strings.Cut(readDoc(t, "reference/manifest.md"), "## Keys of "+what+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)`").FindAllStringSubmatch(section, -1) {
		got["manual"] = append(got["manual"], row[1])
	}
	slices.Sort(want)
	for place, keys := range got {
		if slices.Sort(keys); !slices.Equal(keys, want) {
			t.Errorf("keys of %s: the %s has %q, the Go type has %q", what, place, keys, want)
		}
	}
}

// An independent validator accepts and refuses the same files as Read.
func TestSchema(t *testing.T) {
	schema, err := jsonschema.NewCompiler().Compile(docs + "manifest.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(readDoc(t, "reference/manifest.md"), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	for valid, files := range map[bool][]string{
		true: {
			"clones: [{name: pg, type: 'ocf:heartbeat:pgsql', promotable: true, promotedMax: 2, notify: false, nodes: [N], properties: {a: b}, state: online}]",
			"affinityRules: [{name: R, type: samenode, soft: true, groups: [A]}]", `faultDomains: [{name: S, type: Site, parent: "", location: 7}]`,
			example, canonical(t, example), readDoc(t, "shop.yaml"), "groups: []", "groups: [{name: 7, type: 111, state: Online, resources: }]",
			`groups: [{name: A, type: "111", preferredOwners: N, dependsOn: [B], dependsOnSet: ""}]`, "groupSets: [{name: S, properties: {IsGlobal: true}, dependsOn: []}]",
			inResource("dependsOn: [a, [b, c]], properties: {a: 1, b: [c], d: }"), inResource(`dependsOn: "[a]", possibleOwners: [N], state: offline`),
		},
		false: {
			"clones: [{name: pg}]", "clones: [{name: 'p g', type: T}]", "clones: [{name: pg, type: T, promotable: maybe}]", "clones: [{name: pg, type: T, promotedMax: 0}]",
			"affinityRules: [{name: R, type: near}]", "affinityRules: [{name: R, soft: maybe}]", "faultDomains: [{name: S, type: Room}]",
			"group: []", "groups: {name: A}", "groups: [A]", "groups: [{}]", "groups: [{name: [A]}]", "groups: [{name: A, state: up}]", "groups: [{name: A, type: vm}]",
			"groups: [{name: A, type: -1}]", "groups: [{name: A, dependsOnSet: [S]}]", "groups: [{name: A, resources: [{name: a}]}]", "groupSets: [{name: S, state: online}]",
			inResource("colour: red"), inResource("possibleOwners: []"), inResource("properties: [a]"), inResource("properties: {a: {b: c}}"),
			inResource("dependsOn: [[]]"), inResource("dependsOn: {a: b}"), inResource("checkpoints: [[a]]"),
		},
	} {
		for _, text := range files {
			var doc any
			if err = yaml.Unmarshal([]byte(text), &doc); err != nil {
				t.Fatal(err)
			}
			_, ofRead := parse(text)
			if ofSchema := schema.Validate(doc); (ofSchema == nil) != valid || (ofRead == nil) != valid {
				t.Errorf("%s\nwant valid=%v\nschema: %v\nRead: %v", text, valid, ofSchema, ofRead)
			}
		}
	}
}
