package types

import (
	"slices"
	"testing"
)

// promoter keeps the role that it was asked to open.
type promoter struct {
	script
	role *Resource
}

func (p promoter) OpenRole(_ Env, r Resource) (Instance, error) {
	*p.role = r
	return nil, ErrNotBegun
}

// roles is a family that finds the type of roles, and lists nothing.
type roles struct{ folder }

func (*roles) Find(string) (Kind, error) {
	return Kind{Info: Info{Name: PromotionType}, Code: script{}}, nil
}

func TestPromoterOpensRole(t *testing.T) {
	var opened Resource
	r, err := NewRegistry([]Kind{{Info: Info{Name: "Db", Properties: []Property{{Name: "n", Format: Long}}}, Code: promoter{role: &opened}}}, &roles{})
	if err != nil {
		t.Fatal(err)
	}
	if list, _ := r.List(t.Context()); !slices.ContainsFunc(list, func(i Info) bool { return i.Name == PromotionType }) {
		t.Errorf("the type of roles is not among %v", list)
	}
	instance := &Resource{ID: "i", Type: "DB", Properties: Properties{"n": uint32(7)}, Secrets: []string{"Password"}}
	kind, _ := r.Find(PromotionType)
	_, _ = r.Open(kind, nil, Resource{ID: "role", Type: PromotionType, Node: "N1", Clone: &Clone{Name: "shop", Instance: instance}})
	if opened.ID != "role" {
		t.Fatal("the type of the instance did not open the role")
	}
	if got := opened.Clone.Instance; got.Node != "N1" || got.Clone.Name != "shop" || got.Clone.Instance != nil || got.Properties.Get("n") != int32(7) ||
		len(got.Secrets) != 1 || instance.Node != "" {
		t.Errorf("the instance is %+v, and the caller's is %+v", got, instance)
	}
}
