package admin

import (
	"testing"

	"clusd/clusdb/schema"
	"clusd/internal/api/control"
)

func TestServerImplementsTheTableOfCodes(t *testing.T) {
	served := map[uint32]bool{}
	for class := range schema.ClassAffinityRule {
		seen := map[uint32]bool{}
		for _, r := range controlRows(class) {
			if seen[r.code] {
				t.Errorf("%#08x has two handlers", r.code)
			}
			seen[r.code] = true
			own, ok := control.Find(r.code)
			if ok != (r.name == "") {
				t.Errorf("%#08x needs either a row in control.Table or its name in the specification", r.code)
			}
			served[own.Code] = true
		}
	}
	for _, r := range control.Table {
		if served[r.Code] == (r.Access == control.Internal) {
			t.Errorf("%#08x has access %d, and served is %t", r.Code, r.Access, served[r.Code])
		}
	}
}
