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
			if (r.own.Code != 0) != (r.name == "") {
				t.Errorf("%#08x needs either a declaration in package control or its name in the specification", r.code)
			}
			if r.name != "" {
				continue
			}
			served[r.own.Code] = true
			if seen[r.code^control.Modifies] {
				t.Errorf("%#08x has the function of another code", r.code)
			}
			if r.code&0x00200000 == 0 {
				t.Errorf("%#08x is outside the range for users", r.code)
			}
			if r.code&control.Modifies != 0 && r.own.Access != control.All {
				t.Errorf("%#08x modifies, so it requires full access", r.code)
			}
		}
	}
	for _, r := range control.Table {
		if served[r.Code] == (r.Access == control.Internal) {
			t.Errorf("%#08x has access %d, and served is %t", r.Code, r.Access, served[r.Code])
		}
	}
}
