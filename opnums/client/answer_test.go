package client

import (
	"reflect"
	"strings"
	"testing"

	"clusd/failover/engine"
)

// jsonFields adds the path and the kind of each field in the JSON of a type.
func jsonFields(into map[string]reflect.Kind, path string, of reflect.Type) {
	for of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice || of.Kind() == reflect.Map {
		of = of.Elem()
	}
	if into[path] = of.Kind(); of.Kind() != reflect.Struct || strings.Count(path, ".") > 5 {
		return
	}
	for _, f := range reflect.VisibleFields(of) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			jsonFields(into, path+"."+name, f.Type)
		}
	}
}

// The engine's Answer holds the planner's types, which clients do not import. Both structs are
// released, so they stay apart. The client must read only fields that the server sends.
func TestAnswerMatchesTheEngine(t *testing.T) {
	sent, read := map[string]reflect.Kind{}, map[string]reflect.Kind{}
	jsonFields(sent, "", reflect.TypeFor[engine.Answer]())
	jsonFields(read, "", reflect.TypeFor[Answer]())
	jsonFields(read, ".history", reflect.TypeFor[HistoryEntry]())
	for path, kind := range read {
		if sent[path] != kind {
			t.Errorf("the client reads %s as %v, and the server sends %v", path, kind, sent[path])
		}
	}
}
