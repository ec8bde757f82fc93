package openapi

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestAssemble(t *testing.T) {
	dir := fstest.MapFS{
		headFile: {Data: []byte("openapi: 3.0.3\npaths:\n  /a:\n    get: {operationId: one}\n")},
		"a.yaml": {Data: []byte("paths:\n  /a:\n    put: {operationId: two}\n")},
	}
	const want = "openapi: 3.0.3\npaths:\n  /a:\n    get: {operationId: one}\n    put: {operationId: two}\n"
	if got, err := assemble(dir); err != nil || string(got) != want {
		t.Errorf("got %q, %v", got, err)
	}
	dir["b.yaml"] = dir["a.yaml"]
	if _, err := assemble(dir); err == nil || !strings.Contains(err.Error(), "b.yaml: .paths./a.put.operationId") {
		t.Errorf("an operation that is defined twice: %v", err)
	}
}
